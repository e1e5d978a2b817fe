/**
 * Spreads new projects that are deployed at the same time. Their hosts do not see each other's edits yet, so all of them ask
 * one host, which also counts the projects that it has already given a host. Nothing but the spread depends on its answer.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { compareText } from '../../../crdt/codec.ts';
import { boundariesLevel, levelOf } from '../../../crdt/levels.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { asClusterError } from '../../base/errors.ts';
import { callOf } from '../../commands/call.ts';
import { deploymentCommands } from '../../commands/core/deployments.ts';
import { aliveHosts } from '../../exclusive/members.ts';
import type { NodeApi } from '../../node-api.ts';
import { hostsWithCapacity } from '../../plan/leases/candidates.ts';
import { leaseNameOf, leaseSubjects } from '../../plan/leases/leases.ts';
import { findHost } from '../find-host.ts';
import { handle } from '../handle.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { inputsAfter } from '../planning/plan-after.ts';

/** How long a deployment may take to write its project, which includes fetching its images. */
const preparingMsMax = 30 * 60_000;
/** How long the edit of a new project may take to reach this host. */
const spreadingMsMax = 10_000;
const reservationsMax = 1_000;

/** The hosts that were given to new projects, by project. */
const reservations = memoized(
  (_node: NodeApi) => new Map<string, { readonly host: HostId; readonly untilMs: number }>(),
);

/** Counts the storage that a host has, or is about to initialize. */
export function projectCount(node: NodeApi, host: HostId): number {
  const holders = node.leaseHolders();
  return [...node.envView().storage.values()].filter(
    ({ id, begin }) =>
      (holders.get(leaseNameOf(node.env, { kind: 'storage', id }))?.host ?? begin?.host) === host,
  ).length;
}

export const firstHostOperations: readonly Operation[] = [
  handle(deploymentCommands['project reserve-host'], (context, given) => {
    const { project, among = [], isCreated } = given;
    const [node, nowMs] = [nodeOf(context, given), context.clock.monotonicMs()];
    const all = reservations(node);
    for (const [name, { untilMs }] of all)
      if (untilMs <= nowMs || node.envView().storage.has(name)) all.delete(name);
    const earlier = all.get(project);
    all.delete(project);
    if (earlier !== undefined && isCreated)
      all.set(project, { ...earlier, untilMs: nowMs + spreadingMsMax });
    const load = (id: HostId): number =>
      projectCount(node, id) + [...all.values()].filter(({ host }) => host === id).length;
    const [chosen] = among
      .map((name) => findHost(node, name))
      .map(({ id, name }) => ({ id, name, load: load(id) }))
      .toSorted((a, b) => a.load - b.load);
    if (chosen !== undefined && all.size < reservationsMax)
      all.set(project, { host: chosen.id, untilMs: nowMs + preparingMsMax });
    return { host: chosen?.name ?? null };
  }),
];

interface NewProject {
  readonly source?: string | undefined;
  readonly beginOn?: string | undefined;
  /** The hosts on which a new project may start instead of `beginOn`, the preferred one first. */
  readonly beginAmong?: readonly string[] | undefined;
  readonly dryRun: boolean;
  readonly seenPlan?: string | undefined;
  readonly fork?: string | undefined;
}

/** Chooses the first host of the project that `puts` create. It counts as that project's until the result is disposed of. */
export async function reserveFirstHost(
  context: OperationContext,
  given: NewProject,
  puts: readonly LeafPut[],
): Promise<AsyncDisposable & { readonly beginOn: string | undefined }> {
  const [node, { source: project = '' }] = [nodeOf(context), given];
  const among = candidates(node, given, puts);
  if (among.length === 0) return { beginOn: given.beginOn, [Symbol.asyncDispose]: async () => {} };
  const [counter] = aliveHosts(node).toSorted((a, b) => compareText(a.id, b.id));
  const ask = async (params: { among?: string[]; isCreated?: boolean }): Promise<string | null> => {
    try {
      const call = callOf('project/reserve-host', { ...params, project, env: node.env });
      return (await context.remote(counter!.id, call)).host;
    } catch (error) {
      const { code: failure } = asClusterError(error);
      context.log.info('project.host-not-reserved', { project, failure });
      return null;
    }
  };
  const beginOn = (await ask({ among })) ?? given.beginOn;
  if (beginOn !== undefined && findHost(node, beginOn).id !== node.self.host)
    context.progress(`${project} starts on ${beginOn}, which runs the fewest projects`);
  const release = async (): Promise<void> => {
    await ask({ isCreated: node.envView().storage.has(project) });
  };
  return { beginOn, [Symbol.asyncDispose]: release };
}

/** Returns no hosts if the choice has been made: by the user, by a plan that they confirmed, or by an earlier deployment. */
function candidates(node: NodeApi, given: NewProject, puts: readonly LeafPut[]): string[] {
  const { source: project = '', beginAmong = [] } = given;
  if (beginAmong.length === 0 || given.dryRun || (given.seenPlan ?? given.fork) !== undefined)
    return [];
  const view = node.envView();
  if (levelOf(view.needs) < boundariesLevel || view.storage.has(project)) return [];
  const inputs = inputsAfter(node, puts);
  const { storage } = projectOf(inputs, project);
  if (storage === null) return [];
  const subject = leaseSubjects(inputs).get(
    leaseNameOf(node.env, { kind: 'storage', id: storage.id }),
  );
  // Without a lease, only the planner checks the capacity. A client names no host if that matters.
  if (subject === undefined) return given.beginOn === undefined ? [] : [...beginAmong];
  const able = hostsWithCapacity(subject, inputs).map(({ name }) => name);
  return beginAmong.filter((name) => able.includes(name));
}
