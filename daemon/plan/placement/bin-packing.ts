/**
 * Places new instances under the `pack` policy by filling one host at a time. The next instance is the one whose
 * reservation best matches the host's free resources (the highest dot product). Placing by size alone would put
 * memory-heavy and CPU-heavy services on separate hosts and need up to a third more hosts.
 */
import type { Load } from './host-list.ts';
import type { LoadedHosts } from './loaded-hosts.ts';
import { fitsIn, type Need } from './measure.ts';
import type { OpenSlot } from './order.ts';

/** The maximum number of distinct reservations compared for one placement, starting with the largest. */
const comparedMax = 256;
/**
 * How many equally sized instances to try on a host before giving up on that size, when port conflicts or the location
 * of their data keep ruling them out.
 */
const triedMax = 8;

/** A group of instances with the same reservation, in placement order. */
interface Kind {
  readonly need: Need;
  readonly slots: OpenSlot[];
}

/**
 * Assigns instances to hosts, filling the fullest host first. The instances must be sorted largest first. Returns those
 * that were placed.
 */
export function packSlots(slots: readonly OpenSlot[], hosts: LoadedHosts): ReadonlySet<OpenSlot> {
  const placed = new Set<OpenSlot>();
  for (const [list, own] of Map.groupBy(slots, ({ service }) => hosts.sorted(service))) {
    const byNeed = Map.groupBy(own, ({ service }) => Object.values(hosts.needOf(service)).join());
    const left = [...byNeed.values()].map((same): Kind => ({
      need: hosts.needOf(same[0]!.service),
      slots: same,
    }));
    for (const load of list.fullestFirst()) {
      if (left.length === 0) break;
      for (const slot of fill(load, left, hosts)) placed.add(slot);
    }
  }
  return placed;
}

/**
 * Places as many instances as fit on one host. Groups of instances that have been placed completely are removed from
 * `kinds`.
 */
function fill(load: Load, kinds: Kind[], hosts: LoadedHosts): readonly OpenSlot[] {
  const placed: OpenSlot[] = [];
  const unfit = new Set<Kind>();
  const fits = (one: Kind): boolean => !unfit.has(one) && fitsIn(one.need, load, hosts.measure);
  for (;;) {
    const kind = bestOf(load, kinds, fits);
    if (kind === null) return placed;
    const index = kind.slots
      .slice(0, triedMax)
      .findIndex(
        ({ service }) => hosts.fitting(service)(load) && !hosts.isLastResort(service, load),
      );
    const [slot] = index === -1 ? [] : kind.slots.splice(index, 1);
    if (slot === undefined) {
      unfit.add(kind);
      continue;
    }
    hosts.put(slot.service, slot.slot, load);
    placed.push(slot);
    if (kind.slots.length === 0) kinds.splice(kinds.indexOf(kind), 1);
  }
}

function bestOf(
  { all, usable, cpu, memory }: Load,
  kinds: readonly Kind[],
  fits: (kind: Kind) => boolean,
): Kind | null {
  const free = {
    cpu: (usable.cpu - cpu) / Math.max(1, all.cpu) ** 2,
    memory: (usable.memory - memory) / Math.max(1, all.memory) ** 2,
  };
  let best: Kind | null = null;
  let bestScore = Number.NEGATIVE_INFINITY;
  let compared = 0;
  for (const kind of kinds) {
    if (compared === comparedMax) break;
    if (!fits(kind)) continue;
    compared++;
    const score = (kind.need.cpu ?? 0) * free.cpu + (kind.need.memory ?? 0) * free.memory;
    if (score > bestScore) [best, bestScore] = [kind, score];
  }
  return best;
}
