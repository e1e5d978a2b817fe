/** Gives the target of a move a copy of the storage, if it is not one of its standbys. */
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';
import { formatBytes } from '../../base/sizes.ts';
import { ClusterError } from '../../base/errors.ts';
import { replicaReportsOf } from '../../exclusive/replica-reports.ts';
import { propose } from '../../health/plans/proposal.ts';
import { candidateRows } from '../../health/state/lease-rows.ts';
import { holderOf, type LeaseSubject, type LeaseWorld } from '../../health/state/lease-view.ts';
import { reportsOn } from '../../health/state/replicas.ts';
import { LeaseView } from '../../plan/leases/lease-view.ts';
import { emptyDynamics, leaseSubjects } from '../../plan/leases/leases.ts';
import { withRequestedCopy } from '../../plan/replicas/replica-planning.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { inputsAfter } from '../planning/plan-after.ts';
import { commit } from '../planning/planning.ts';
import { reportStep } from '../progress.ts';
import { pollUntil } from '../until.ts';
import { leaseWorld } from './lease-commands.ts';

export interface CopyForMove {
  readonly storage: Storage;
  readonly target: HostView;
  /** Describes the copy, for a confirmation prompt. */
  readonly line: string;
}

/** Returns null unless the target has to receive a copy first. Throws LEASE_DENIED if it cannot. */
export function copyForMove(
  world: LeaseWorld,
  subject: LeaseSubject,
  target: HostView,
): CopyForMove | null {
  const { node } = world;
  const inputs = node.leaseInputs();
  const planned = inputs === null ? undefined : leaseSubjects(inputs).get(subject.name);
  const storage = planned?.storage ?? null;
  if (inputs === null || planned === undefined || storage === null) return null;
  // A move that was interrupted waits for the same copy again.
  const isRequested = inputs.replicaHosts?.[storage.id]?.requested === target.id;
  if (isReplicaHost(inputs, storage.id, target.id) && !isRequested) return null;
  if ((holderOf(world, subject.name)?.host ?? target.id) === target.id) return null;
  const deny = (reason: string): ClusterError =>
    new ClusterError('LEASE_DENIED', { name: subject.title, host: target.name, reason });
  const view = new LeaseView(planned, inputs, {
    ...emptyDynamics,
    holders: node.leaseHolders(),
    isCopyAssumed: true,
  });
  const host = view.hostOf(target.id);
  if (host?.isAlive !== true) throw deny('it is not online');
  const refusal = view.refusal(host);
  if (refusal !== null) throw deny(`it ${refusal.reason}`);
  const reports = replicaReportsOf(node, node.hosts());
  const { bytes } = reports.of(storage);
  const free = reports.freeBytes(target.id, storage) ?? Infinity;
  if (free <= bytes && !isRequested)
    throw deny(
      `a copy of ${storage.name} needs ${formatBytes(bytes)}, but it has ${formatBytes(free)} available`,
    );
  const size = Math.max(0, ...reportsOn(node, storage).map(({ row }) => row?.bytes ?? 0));
  const line = `copy the data of ${storage.name} (${formatBytes(size)}) to ${target.name} while it keeps running; after the move, one other host gives up its copy`;
  return { storage, target, line };
}

/** Resolves when the target could take over. If the wait ends early, the copy continues. */
export async function makeCopy(
  context: OperationContext,
  subject: LeaseSubject,
  { storage, target }: CopyForMove,
  timeoutMs: number | undefined,
): Promise<void> {
  const node = nodeOf(context);
  const inputs = withRequestedCopy(inputsAfter(node, [], null, true), storage.id, target.id);
  await commit(context, propose(node, inputs));
  let state = 'it has not received the plan';
  const report = () => reportsOn(node, storage).find(({ host }) => host.id === target.id)?.row;
  reportStep(context, `copying ${storage.name} to ${target.name}`);
  await pollUntil(context, {
    timeoutMs,
    everyMs: 500,
    check: () => {
      const row = candidateRows(leaseWorld(context, {}), subject).find(
        ({ host }) => host === target.name,
      );
      if (row?.mayTake === true || row?.isHolder === true) return true;
      const now = row?.reasons.map(({ text }) => text).join(', ') ?? state;
      if (now !== state && report()?.progress !== undefined)
        reportStep(context, `${target.name}: ${report()?.progress}`);
      state = now;
      return null;
    },
    isProgressing: () => report()?.progress !== undefined,
    timedOut: () => ({
      what: `preparing ${target.name} for ${storage.name}`,
      todo: `${state}; the copy continues, so repeat the command when \`trellis storage ls\` shows it in sync`,
    }),
  });
}
