/**
 * The planner, which decides where every instance runs. It is a pure, deterministic function of its inputs, so every
 * host computes the same plan.
 *
 * The planner minimizes moves: previous placements are kept while they are allowed and fit, and only the rest are
 * placed again, largest first. For a new instance, `spread` picks the eligible host with the fewest instances of the
 * service, then the least reserved, then the highest rendezvous weight; `pack` picks the most reserved. The order of
 * hosts and services in the inputs does not matter.
 *
 * Dead hosts keep their instances and get no new ones; drained hosts lose every instance that can move. An instance
 * whose reservation no longer fits moves only if its service is `relocatable: yes`, and otherwise stays with a warning,
 * because a smaller or missing inventory must never stop anything. An instance that fits nowhere is listed with a
 * reason for each host and does not affect other placements.
 *
 * An exclusive service has a single placement, slot '0'. All services under one lease are placed on the lease's
 * preferred host (`candidates.ts`), but votes decide where the lease is actually held.
 */
import { compareText } from '../../crdt/codec.ts';
import { encodeLists } from '../../crdt/encoded-lists.ts';
import { joinedServices } from '../../crdt/containers/shared-namespaces.ts';
import { hex, type Hash } from '../../crdt/ids.ts';
import type { Placement, Plan, PlanInputs } from '../../crdt/plan.ts';
import { boundWarnings } from './data/bound-files.ts';
import { canonicalInputs } from './canonical-inputs.ts';
import { LeasePlacer } from './placement/lease-placement.ts';
import { leaseWarnings } from './explain/lease-warnings.ts';
import { committedInputs, leaseNameOfService, leaseSubjects } from './leases/leases.ts';
import { LoadedHosts } from './placement/loaded-hosts.ts';
import { comparePlacements, compareSlots, type OpenSlot } from './placement/order.ts';
import type { PlanOutcome } from './placement/plan-outcome.ts';
import { packSlots } from './placement/bin-packing.ts';
import { portWarnings } from './explain/port-warnings.ts';
import { compareNamespaceJoiners } from './placement/capacity.ts';
import { SlotPlacer } from './placement/slot-placement.ts';
import { EvictionPolicy } from './placement/eviction-search.ts';

/** Most plans converge in two passes. A third is needed when instances free capacity for each other. */
const passesMax = 4;

export function inputHash(inputs: PlanInputs, sha256: (bytes: Uint8Array) => Uint8Array): Hash {
  return hex(sha256(encodeLists(canonicalInputs(inputs)))) as Hash;
}

export function plan(inputs: PlanInputs, sha256: (bytes: Uint8Array) => Uint8Array): Plan {
  const canonical = canonicalInputs(inputs);
  const { files = [], replicaHosts = {} } = inputs;
  let filled = fill({ ...canonical, files, replicaHosts }, canonical);
  // Moves in one pass free capacity that the next pass can use. Repeating until the placements converge ensures that
  // planning again changes nothing.
  for (let pass = 1; pass < passesMax && !filled.isSettled; pass++)
    filled = fill({ ...canonical, files, replicaHosts, previous: filled.placements }, canonical);
  const hasLeases = leaseSubjects(canonical).size > 0;
  return {
    v: 1,
    env: inputs.env,
    inputHash: hex(sha256(encodeLists(canonical))) as Hash,
    placements: filled.placements.toSorted(comparePlacements),
    unplaceable: filled.unplaceable.toSorted(
      (a, b) => compareText(a.service, b.service) || compareSlots(a.slot, b.slot),
    ),
    warnings: [
      ...new Set([
        ...filled.warnings,
        ...roleWarnings(inputs),
        ...boundWarnings({ ...canonical, files }, filled.placements),
        ...portWarnings(canonical, filled.placements),
        ...(hasLeases
          ? leaseWarnings(committedInputs({ ...canonical, files }, filled.placements))
          : []),
      ]),
    ].toSorted(compareText),
  };
}

interface Filled extends PlanOutcome {
  readonly placements: readonly Placement[];
  /** Whether the pass left every placement unchanged. */
  readonly isSettled: boolean;
}

/**
 * Runs one planning pass, which keeps or assigns a host for every instance. `named` is the original inputs object. It
 * has the same leases as `inputs`, and is used to look them up because its lookup tables are already cached.
 */
function fill(inputs: PlanInputs, named: PlanInputs): Filled {
  const hosts = new LoadedHosts(inputs);
  const outcome: PlanOutcome = { unplaceable: [], warnings: [] };
  const alone = new SlotPlacer(hosts, outcome, new EvictionPolicy(hosts, named));
  const together = new LeasePlacer(hosts, outcome);
  const services = inputs.services.toSorted(
    (a, b) =>
      compareNamespaceJoiners(a, b) || compareText(a.name, b.name) || compareText(a.id, b.id),
  );
  const open: OpenSlot[] = [];
  for (const service of services)
    if (leaseNameOfService(service.id, named) === null) open.push(...alone.keep(service));
  for (const subject of leaseSubjects(named).values()) open.push(...together.keep(subject));
  const waiting = largestFirst(open, hosts);
  const packed = hosts.measure.makesRoom ? waiting.filter(isPacked) : [];
  let placed: ReadonlySet<OpenSlot> = new Set();
  for (const slot of waiting) {
    if (slot === packed[0]) placed = packSlots(packed, hosts);
    if (placed.has(slot)) continue;
    if (slot.subject === undefined) alone.place(slot);
    else together.place(slot.subject, slot.from);
  }
  alone.end();
  const { placements } = hosts;
  const isSettled =
    placements.length === inputs.previous.length &&
    placements.every(({ service, slot, host }) => hosts.previous.hostOf(service, slot) === host);
  return { ...outcome, placements, isSettled };
}

function largestFirst(
  open: readonly OpenSlot[],
  { measure, total }: LoadedHosts,
): readonly OpenSlot[] {
  const sizes = new Map(
    open.map((slot) => [slot, measure.sizeOf(slot.subject?.services ?? [slot.service], total)]),
  );
  const sizeOf = (slot: OpenSlot): number => sizes.get(slot) ?? 0;
  // Place instances that must move before new ones. An instance that finds no other host has to stay where it was, and
  // new ones must not have taken that capacity.
  return open.toSorted(
    (a, b) =>
      compareNamespaceJoiners(a.service, b.service) ||
      Number(a.from === null) - Number(b.from === null) ||
      sizeOf(b) - sizeOf(a) ||
      compareText(a.service.name, b.service.name) ||
      compareText(a.service.id, b.service.id) ||
      compareSlots(a.slot, b.slot),
  );
}

/**
 * Whether an instance is new, uses the `pack` policy and is not tied to a host, a lease or another container, so that
 * it may go on any host with capacity.
 */
function isPacked({ service, host, from, subject }: OpenSlot): boolean {
  return (
    service.placement.policy === 'pack' &&
    host === null &&
    from === null &&
    subject === undefined &&
    joinedServices(service).length === 0
  );
}

/** Warns about roles that have fewer hosts than their configured minimum. */
function roleWarnings(inputs: PlanInputs): string[] {
  return inputs.roles.flatMap(({ name, minHosts }) => {
    const { length } = inputs.hosts.filter((host) => host.roles.includes(name));
    return length >= minHosts ? [] : [`role ${name} requires ${minHosts} hosts but has ${length}`];
  });
}
