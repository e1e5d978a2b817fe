/**
 * Instances of this host that have to wait until others have left it: both together would take more memory than the host has. What runs
 * already goes on. Pure.
 */
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { Placement, PlanHost, PlanInputs } from '../../crdt/plan.ts';
import { promisedBy, usableMemory } from './room.ts';

/** Placements that this host runs only until a window opens: `planned` has them elsewhere, and their room may be given away. */
export function heldOver(
  self: HostId,
  planned: readonly Placement[],
  inWindow: readonly Placement[],
): readonly Placement[] {
  if (planned === inWindow) return [];
  return inWindow.filter(({ host }, index) => host === self && planned[index]?.host !== self);
}

/** `leaving`: services of instances that are given up and still run here. `runs`: has the instance a container here? */
export function withRoom(
  own: readonly Placement[],
  now: {
    readonly inputs: PlanInputs;
    readonly host: PlanHost | undefined;
    readonly leaving: readonly ObjectId[];
    readonly runs: (placement: Placement) => boolean;
    /** Some of `own` stay only until a window opens, see `heldOver`. */
    readonly hasHeldOver?: boolean;
  },
): readonly Placement[] {
  const { inputs, host, leaving, runs } = now;
  const isAnyGoing = leaving.length > 0 || now.hasHeldOver === true;
  if (!isAnyGoing || host === undefined || host.memoryBytes === 0) return own;
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const needOf = (id: ObjectId): number => {
    const service = services.get(id);
    return service === undefined ? 0 : promisedBy([service]).memoryBytes;
  };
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
