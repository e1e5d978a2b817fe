/**
 * Rebalances a service whose instances are concentrated on some hosts while another has capacity, since the planner
 * alone does not move instances back to a host that was offline. One instance per service moves at a time, from a host
 * that has at least two more than the target.
 *
 * Rebalancing always converges: each move reduces the sum of the squared instance counts per service and host, and
 * moves that would cause the planner to relocate anything else are skipped. All functions in this module are pure.
 */
import { isSamePlacements } from '../../../crdt/decided.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, Plan, PlanInputs, Planned } from '../../../crdt/plan.ts';
import { leaseNameOfService } from '../leases/leases.ts';
import { LoadedHosts } from './loaded-hosts.ts';
import { compareSlots, keyOf } from './order.ts';
import type { Load } from './host-list.ts';

/** The maximum number of moves per plan. The rest follow in later plans. */
const movesMax = 16;
const triesMax = 3;
const roundsMax = 20;

export interface Rebalancing {
  readonly to: Placement;
  readonly from: HostId;
}

interface Readiness {
  /** Whether the host has been online long enough to receive instances. A host that just came back may fail again. */
  isSteady(host: HostId): boolean;
  /** Whether all instances of the service are healthy and on their planned hosts. */
  isSettled(service: ObjectId): boolean;
  isWanted(service: Service): boolean;
}

/**
 * Computes one round of rebalancing, or returns null if nothing should move. `inputs.previous` must contain the
 * placements of the active plan.
 */
export function rebalanced(
  inputs: PlanInputs,
  ready: Readiness,
  compute: (inputs: PlanInputs) => Plan,
): (Planned & { readonly moves: readonly Rebalancing[] }) | null {
  let moves = movesIn(inputs, ready);
  for (let tries = 0; moves.length > 0 && tries < triesMax; tries++) {
    const next = { ...inputs, previous: withMoves(inputs.previous, moves) };
    const plan = compute(next);
    if (isSamePlacements(plan.placements, next.previous)) return { inputs: next, plan, moves };
    const places = new Map(plan.placements.map((one) => [keyOf(one), one.host]));
    const disturbed = new Set(
      next.previous.flatMap((one) => (places.get(keyOf(one)) === one.host ? [] : [one.service])),
    );
    const left = moves.filter(({ to }) => !disturbed.has(to.service));
    moves = left.length < moves.length ? left : left.slice(0, Math.floor(left.length / 2));
  }
  return null;
}

/** Fully rebalances all movable services in one plan, at an operator's request. Returns null if nothing would move. */
export function spreadOut(
  given: PlanInputs,
  compute: (inputs: PlanInputs) => Plan,
): { readonly inputs: PlanInputs; readonly moves: readonly Rebalancing[] } | null {
  const always = (): boolean => true;
  const ready = { isSteady: always, isSettled: always, isWanted: always };
  const moves: Rebalancing[] = [];
  let inputs = { ...given, previous: compute(given).placements };
  for (let round = 0; round < roundsMax; round++) {
    const next = rebalanced(inputs, ready, compute);
    if (next === null) break;
    moves.push(...next.moves);
    inputs = next.inputs;
  }
  return moves.length === 0 ? null : { inputs, moves };
}

/** Formats each move as 'site-2 from h1 to h3'. */
export function formatMoves(
  moves: readonly Rebalancing[],
  { hosts }: Pick<PlanInputs, 'hosts'>,
): readonly string[] {
  const names = new Map(hosts.map(({ id, name }) => [id, name]));
  return moves.map(
    ({ from, to }) =>
      `${to.serviceName}-${to.slot} from ${names.get(from)} to ${names.get(to.host)}`,
  );
}

function withMoves(
  placements: readonly Placement[],
  moves: readonly Rebalancing[],
): readonly Placement[] {
  const moved = new Map(moves.map(({ to }) => [keyOf(to), to]));
  return placements.map((one) => moved.get(keyOf(one)) ?? one);
}

function movesIn(inputs: PlanInputs, ready: Readiness): readonly Rebalancing[] {
  const hosts = new LoadedHosts(inputs);
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const placed = inputs.previous.filter((one) => services.has(one.service) && hosts.get(one.host));
  for (const { service, slot, host } of placed)
    hosts.put(services.get(service)!, slot, hosts.get(host)!);
  const moves: Rebalancing[] = [];
  for (const [id, own] of Map.groupBy(placed, ({ service }) => service)) {
    const service = services.get(id);
    if (service === undefined || own.length < 2 || moves.length >= movesMax) continue;
    if (!isFree(service, inputs, hosts) || !ready.isWanted(service) || !ready.isSettled(id))
      continue;
    const move = moveOf(service, own, hosts, ready);
    if (move === null) continue;
    hosts.put(service, move.to.slot, hosts.get(move.to.host)!);
    moves.push(move);
  }
  return moves;
}

/** Whether the service uses the `spread` policy and is not tied to any host. */
function isFree(service: Service, inputs: PlanInputs, hosts: LoadedHosts): boolean {
  return (
    service.count.perRole !== undefined &&
    service.placement.policy === 'spread' &&
    service.relocatable !== 'no' &&
    service.isEnabled &&
    leaseNameOfService(service.id, inputs) === null &&
    hosts.files.of(service) === null
  );
}

function moveOf(
  service: Service,
  own: readonly Placement[],
  hosts: LoadedHosts,
  ready: Readiness,
): Rebalancing | null {
  const { id } = service;
  const count = (load: Load | undefined): number => load?.byService.get(id) ?? 0;
  // Do not rebalance instances that are assigned to dead hosts. They already run on substitute hosts and will return
  // when their own host does.
  const crowded = own.filter(({ host }) => hosts.get(host)?.host.isAlive === true);
  const [from] = crowded.toSorted(
    (a, b) =>
      count(hosts.get(b.host)) - count(hosts.get(a.host)) ||
      (hosts.get(b.host)?.reserved ?? 0) - (hosts.get(a.host)?.reserved ?? 0) ||
      compareSlots(b.slot, a.slot),
  );
  if (from === undefined) return null;
  const most = count(hosts.get(from.host));
  if (most < 2) return null;
  const to = hosts.best(
    service,
    (load) =>
      count(load) + 2 <= most && ready.isSteady(load.host.id) && !hosts.isLastResort(service, load),
  );
  return to === null ? null : { to: { ...from, host: to.host.id }, from: from.host };
}
