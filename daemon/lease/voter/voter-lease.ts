/**
 * A voter's state for one lease: its Paxos promise, to whom it has granted the lease, and the values that it keeps on
 * disk.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { CopySet } from '../copy-set.ts';
import type { Message } from '../wire/messages.ts';
import type { Ballot, Epoch, LeaseName, Owner } from '../model.ts';

/** A time that is in the past on every clock. Unlike -Infinity, it can be serialized as JSON. */
export const longAgoMs = -1e15;

export interface HeldResponse {
  readonly to: HostId;
  readonly message: Message;
}

export interface VoterLease {
  readonly name: LeaseName;
  promised: Ballot | null;
  /** The Paxos ballot of the request that this voter last granted. The lease is valid until `untilMs`. */
  granted: Ballot | null;
  owner: Owner | null;
  untilMs: number;
  maxEpoch: Epoch;
  maxOwner: Owner | null;
  isReleased: boolean;
  /**
   * Earlier holders that may still be running, as last reported by the most recent holder, or null if this voter did
   * not grant the lease to that holder itself.
   */
  unfenced: readonly HostId[] | null;
  /**
   * The Paxos ballot with which the holder released the lease. Delayed requests with this ballot or an earlier one are
   * rejected, so that they cannot revive the lease.
   */
  released: Ballot | null;
  parked: { readonly owner: Owner; readonly epoch: Epoch } | null;
  /**
   * The host that has the lease reserved indefinitely, according to another voter. Valid only until
   * `parkedElsewhereUntilMs`.
   */
  parkedElsewhere: HostId | null;
  parkedElsewhereUntilMs: number;
  /** The newest set of current copies, and the newest one that is known to be on disk. */
  copies: CopySet | null;
  savedCopies: CopySet | null;
  reservedFor: HostId | null;
  reservedUntilMs: number;
  watchers: Map<HostId, number> | null;
  isExpiryReported: boolean;
  /**
   * The earliest times at which to remind the holder, and the other voters, that the lease is parked (reserved
   * indefinitely).
   */
  parkHintAtMs: number;
  parkPassedOnAtMs: number;
  /** The values that were last submitted for writing to disk. */
  savedEpoch: Epoch;
  savedOwner: Owner | null;
  savedUnfenced: string;
  savedParked: Epoch;
  /** The number of disk writes in progress. Responses about this lease are held back until they complete. */
  pending: number;
  held: HeldResponse[];
}

export function newVoterLease(name: LeaseName, floorRest: Epoch): VoterLease {
  return {
    name,
    promised: null,
    granted: null,
    owner: null,
    untilMs: longAgoMs,
    maxEpoch: floorRest,
    maxOwner: null,
    isReleased: true,
    unfenced: null,
    released: null,
    parked: null,
    parkedElsewhere: null,
    parkedElsewhereUntilMs: longAgoMs,
    copies: null,
    savedCopies: null,
    reservedFor: null,
    reservedUntilMs: 0,
    watchers: null,
    isExpiryReported: true,
    parkHintAtMs: -Infinity,
    parkPassedOnAtMs: -Infinity,
    savedEpoch: 0,
    savedOwner: null,
    savedUnfenced: '',
    savedParked: 0,
    pending: 0,
    held: [],
  };
}

/**
 * Whether two lease holders are the same. Compares the session as well as the host, because a guard process that
 * restarted without its state counts as a different holder.
 */
export function isSameOwner(a: Owner, b: Owner): boolean {
  return a.session === b.session && a.host === b.host;
}

export function isSame(a: Owner | null, b: Owner | null): boolean {
  return a !== null && b !== null && isSameOwner(a, b);
}
