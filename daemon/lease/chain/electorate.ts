/** The active voter set, and helpers for representing subsets of it as bit masks indexed by list position. */
import type { HostId } from '../../../crdt/ids.ts';
import type { ConfigRef } from '../wire/messages.ts';

/** The active voters. Every change creates a new object, so configurations can be compared by identity. */
export interface Electorate {
  readonly ref: ConfigRef;
  readonly voters: readonly HostId[];
  readonly ttlMsMax: number;
}

/** Returns the bit that represents the host, or 0 if the host is not a voter. */
export function voterBit(electorate: Electorate, host: HostId): number {
  const index = electorate.voters.indexOf(host);
  return index < 0 ? 0 : 1 << index;
}

export function bitCount(bits: number): number {
  let count = 0;
  for (let rest = bits; rest !== 0; rest &= rest - 1) count++;
  return count;
}
