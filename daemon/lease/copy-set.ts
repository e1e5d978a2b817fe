/**
 * The set of current copies of a replicated storage, which the voters store with its lease. Only a host in the newest
 * set may acquire the lease, unless an operator forces it. See ADR 39.
 */
import { compareText } from '../../crdt/codec.ts';
import type { HostId } from '../../crdt/ids.ts';

export interface CopySet {
  /** The epoch in which the author acquired the lease. Only a holder writes a set. */
  readonly epoch: number;
  /** Orders the sets of one epoch. */
  readonly counter: number;
  /** The generation of the voters. A forced replacement of the voters may have lost newer sets than this one. */
  readonly generation: number;
  /** The author and the standbys that are within the allowed lag, sorted. */
  readonly hosts: readonly HostId[];
  /** True if the workload had stopped and every listed host had its last write. */
  readonly isFinal: boolean;
}

export interface NamedCopySet extends CopySet {
  readonly name: string;
}

export const copySetLimits = Object.freeze({
  hostsMax: 64,
  /** The approximate size of the sets in one voter configuration or published status, both of which are limited. */
  listBytesMax: 52_000,
  setsMax: 512,
});

const setBytes = 130;
const hostBytes = 35;

export function isNewerSet(set: CopySet, than: CopySet | null): boolean {
  return than === null || (set.epoch - than.epoch || set.counter - than.counter) > 0;
}

export function newerSet<Set extends CopySet>(a: Set | null, b: Set | null): Set | null {
  return b !== null && isNewerSet(b, a) ? b : a;
}

/** Returns the newest set of each lease, sorted by name. If they do not all fit, the leases that come first are kept. */
export function newestSets(sets: readonly NamedCopySet[]): readonly NamedCopySet[] {
  const newest = new Map<string, NamedCopySet>();
  for (const set of sets)
    if (isNewerSet(set, newest.get(set.name) ?? null)) newest.set(set.name, set);
  let bytes = 0;
  const kept = [...newest.values()].filter(({ hosts }) => {
    bytes += setBytes + hostBytes * hosts.length;
    return bytes <= copySetLimits.listBytesMax;
  });
  return kept.toSorted((a, b) => compareText(a.name, b.name));
}
