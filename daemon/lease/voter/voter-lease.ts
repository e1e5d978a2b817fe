/** A voter's state for one lease: its promise, its grant, and the durable values that must never regress. */
import type { HostId } from '../../../crdt/ids.ts';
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
  /** The ballot of the current grant, which is live until `untilMs`. */
  granted: Ballot | null;
  owner: Owner | null;
  untilMs: number;
  maxEpoch: Epoch;
  maxOwner: Owner | null;
  isReleased: boolean;
  /**
   * The hosts still to be fenced, as last reported by the owner of `maxEpoch`, or null if this voter learned that epoch
   * indirectly.
   */
  unfenced: readonly HostId[] | null;
  /**
   * The ballot up to which a session released its grants. Delayed copies of those `accept` messages do not revive them.
   */
  released: Ballot | null;
  parked: { readonly owner: Owner; readonly epoch: Epoch } | null;
  /**
   * The host that parked the lease according to another voter, which stores that park. Valid only for a limited time.
   */
  parkedElsewhere: HostId | null;
  parkedElsewhereUntilMs: number;
  reservedFor: HostId | null;
  reservedUntilMs: number;
  watchers: Map<HostId, number> | null;
  isExpiryReported: boolean;
  /** The earliest times at which the parking host and the other voters are next notified of the park. */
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

/** Compares both host and session, because a guard that restarted without its state is a different owner. */
export function isSameOwner(a: Owner, b: Owner): boolean {
  return a.session === b.session && a.host === b.host;
}

export function isSame(a: Owner | null, b: Owner | null): boolean {
  return a !== null && b !== null && isSameOwner(a, b);
}
