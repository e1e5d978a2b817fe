/**
 * Gives `plan` and `apply` the protection verdict of a project. No standby has prepared a new version yet, so the hosts
 * are asked whether they could. Whatever cannot be checked counts as an obstacle.
 */
import { gpuDevices, lacksGpu } from '../../../crdt/containers/gpus.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { envMembers } from '../../exclusive/members.ts';
import { hasCopies, notChecked } from '../../health/protection/configuration.ts';
import { protectionOf } from '../../health/protection/protection.ts';
import { toObstacles } from '../../answers/protection.ts';
import { leaseWarnings, pinWarnings } from '../../plan/explain/lease-warnings.ts';
import { committedInputs, leaseSubjects } from '../../plan/leases/leases.ts';
import { twoHostWarnings } from '../../plan/leases/sole-voter.ts';
import { mightHold } from '../../plan/leases/candidates.ts';
import { idleReason } from '../../plan/placement/eligibility.ts';
import { inspectPathOn } from '../data/inspect-path.ts';
import { spaceShortages } from '../data/replication-notes.ts';
import { lackingParts, partsMax } from '../hosts/host-parts.ts';
import { worldOf } from '../../health/state/lease-view.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { ApplyNotes } from '../../answers/apply.ts';
import { requiredHostPaths } from '../../health/state/host-bound-services.ts';
import type { Proposal } from '../../health/plans/proposal.ts';

/** Returns why a host cannot do something, as a phrase that follows its name, or null if it can. */
type HostCheck = (host: PlanHost) => string | null;

/** Returns nothing unless `source` is a Compose project. `warnings` are those that the user is shown. */
export async function survivalNotes(
  context: OperationContext,
  { inputs, plan }: Pick<Proposal, 'inputs' | 'plan'>,
  source: string | undefined,
  warnings: readonly string[],
): Promise<Pick<ApplyNotes, 'survival' | 'protection' | 'outline'>> {
  const { name: project, storage, services: all } = projectOf(inputs, source ?? '');
  if (storage === null) return {};
  const node = nodeOf(context);
  const services = all.filter(({ isEnabled }) => isEnabled);
  const online = envMembers(node).filter(({ liveness }) => liveness === 'alive');
  const [lacks, cannotStore] = await Promise.all([
    deviceCheck(context, online, services),
    storageCheck(context, online, storage),
  ]);
  const forecast = (
    some: readonly Service[],
    host: PlanHost,
    usesStorage: boolean,
  ): string | null =>
    idleReason(host) ?? (usesStorage ? cannotStore(host) : null) ?? lacks(some, host);
  const isDeployed = isSameValue(
    partsOf(inputs, project),
    partsOf(node.committedPlan()?.inputs, project),
  );
  const [protection] = protectionOf(worldOf(node, context.leases), {
    project,
    ...(!isDeployed && { proposal: { inputs, plan, forecast } }),
  });
  if (protection === undefined) return {};
  const subject = [...leaseSubjects(inputs).values()].find((one) => one.storage?.id === storage.id);
  const stores = inputs.hosts.filter(
    (host) =>
      subject !== undefined &&
      host.isAlive &&
      mightHold(subject, inputs, host.id) &&
      cannotStore(host) === null,
  );
  const survival = {
    survives: protection.state !== 'unprotected',
    isReplicated: hasCopies(storage) && (storage.driver === 'iscsi' || stores.length > 1),
    obstacles: toObstacles(protection.reasons.filter(({ kind }) => kind !== 'preparing')),
  };
  const [before] = protectionOf(worldOf(node, context.leases), { project });
  const known = toObstacles(before?.reasons ?? []).map(({ message }) => message);
  const repeated = [
    ...leaseWarnings(committedInputs(inputs, plan.placements)),
    ...pinWarnings(inputs, node.committedPlan()?.inputs ?? null),
    ...twoHostWarnings(inputs, plan.placements),
  ];
  const outline = {
    project,
    services: all.map(({ name }) => name),
    isNew: before === undefined,
    isVerdictNew: survival.survives
      ? before === undefined || before.state === 'unprotected'
      : survival.obstacles.some(({ message }) => !known.includes(message)),
    verdictWarnings: survival.survives ? [] : warnings.filter((one) => repeated.includes(one)),
    hasEnvironments: node.environments().length > 1,
  };
  return { survival, protection, outline };
}

function partsOf(inputs: PlanInputs | undefined, project: string): object {
  const declared = inputs === undefined ? [] : Object.values(projectOf(inputs, project).declared);
  return Object.fromEntries(declared.flat().map((one) => [one.id, one]));
}

/** Asks the hosts for the paths, devices and GPUs that the services need. */
async function deviceCheck(
  context: OperationContext,
  online: readonly HostView[],
  all: readonly Service[],
): Promise<(services: readonly Service[], host: PlanHost) => string | null> {
  const needsGpu = (services: readonly Service[]): boolean =>
    services.some(({ gpus }) => gpus !== undefined);
  const needed = [...(needsGpu(all) ? gpuDevices : []), ...requiredHostPaths(all)];
  const asked = needed.slice(0, partsMax);
  const lacking = asked.length === 0 ? null : await lackingParts(context, online, asked);
  return (services, host) => {
    const paths = requiredHostPaths(services);
    if (paths.length === 0 && !needsGpu(services)) return null;
    const missing = lacking?.get(host.name);
    if (missing === undefined || paths.some((path) => !asked.includes(path))) return notChecked;
    if (needsGpu(services) && lacksGpu(missing)) return 'has no GPU';
    const path = paths.find((one) => missing.includes(one));
    return path === undefined ? null : `has no ${path}`;
  };
}

/** Finds the hosts that cannot take over the storage although the planner considers them eligible. */
async function storageCheck(
  context: OperationContext,
  online: readonly HostView[],
  storage: Storage,
): Promise<HostCheck> {
  const node = nodeOf(context);
  const reasons = new Map<string, string>();
  for (const { id } of online)
    if (node.envView().hosts.get(id)?.isFrozen === true) reasons.set(id, 'is frozen');
  for (const { host, fact } of worldOf(node, context.leases).facts)
    if (fact.gateFault !== null)
      reasons.set(host.id, `does not support failover (${fact.gateFault})`);
  for (const { host } of spaceShortages(node, storage))
    reasons.set(host, 'lacks the disk space for a replica');
  if (storage.dataDisk === 'required')
    await Promise.all(
      online.map(async (host) => {
        const found = await inspectPathOn(context, host, storage.path);
        if (found === null || found.diskProblem !== undefined)
          reasons.set(host.id, 'has no data disk');
      }),
    );
  return ({ id }) => reasons.get(id) ?? null;
}
