/**
 * Delays new instances on this host until departing instances have stopped, if running both would exceed the host's
 * memory. Instances that are already running are not affected. All functions in this module are pure.
 */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Placement, PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { usableMemory } from '../placement/capacity.ts';

/**
 * Returns the instances that the plan moves away from this host but that stay until a maintenance window opens. The
 * plan may already have given their capacity to other instances.
 */
export function heldOver(
  self: HostId,
  planned: readonly Placement[],
  inWindow: readonly Placement[],
): readonly Placement[] {
  if (planned === inWindow) return [];
  return inWindow.filter(({ host }, index) => host === self && planned[index]?.host !== self);
}

/**
 * Returns the placements that fit in the host's memory now. `leaving` lists the services of instances that are no
 * longer planned here but still run, and `runs` tells whether an instance has a container here.
 */
export function placementsThatFit(
  own: readonly Placement[],
  now: {
    readonly inputs: PlanInputs;
    readonly host: PlanHost | undefined;
    readonly leaving: readonly ObjectId[];
    readonly runs: (placement: Placement) => boolean;
    /**
     * Whether some of this host's instances have been planned elsewhere and only stay until a maintenance window opens;
     * see `heldOver`.
     */
    readonly hasHeldOver?: boolean;
  },
): readonly Placement[] {
  const { inputs, host, leaving, runs } = now;
  const isAnyGoing = leaving.length > 0 || now.hasHeldOver === true;
  if (!isAnyGoing || host === undefined || host.memoryBytes === 0) return own;
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const needOf = (id: ObjectId): number => services.get(id)?.resources.memoryBytes ?? 0;
  const all = [...own.map(({ service }) => service), ...leaving];
  let over = all.reduce((sum, id) => sum + needOf(id), 0) - usableMemory(host);
  if (over <= 0) return own;
  const waits = new Set<Placement>();
  const begin = own.filter((placement) => needOf(placement.service) > 0 && !runs(placement));
  for (const placement of begin.toSorted((a, b) => needOf(b.service) - needOf(a.service))) {
    if (over <= 0) break;
    waits.add(placement);
    over -= needOf(placement.service);
  }
  return own.filter((placement) => !waits.has(placement));
}
