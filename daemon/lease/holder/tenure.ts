/** This host's grant for one lease: what the voters granted, with which epoch, and until when. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Ballot, Epoch } from '../model.ts';
import { profiles } from '../profiles.ts';
import type { Profile } from '../profiles.ts';
import type { EventContext } from '../event-context.ts';
import type { ConfigRef } from '../wire/messages.ts';

/** The grant state that `volatile()` returns, from which a restarted guard resumes. */
export interface TenureState {
  readonly epoch: Epoch;
  readonly serveEpoch: Epoch;
  readonly heldEpoch: Epoch;
  readonly untilMs: number;
  readonly exclusionMs: number;
  /** The generation and number of the voter configuration under which a full majority last granted the lease. */
  readonly full: readonly [number, number];
  readonly ballot: Ballot | null;
  /** Missing in state saved by older guards. */
  readonly unfenced?: readonly HostId[];
}

export class Tenure {
  /** The epoch in which the lease was acquired. The workload uses it as its fencing token. */
  epoch: Epoch = 0;
  /** The time at which the lease expires, on the authority clock, or 0 if it is not held. */
  untilMs = 0;
  /** The hosts that must be fenced before the workload may run. Each is removed once it has been fenced. */
  unfenced: readonly HostId[] = [];
  /** The epoch to request in the next grant. Failed attempts can raise it too. */
  serveEpoch: Epoch = 0;
  /** The epoch of the last grant by a quorum of voters. */
  heldEpoch: Epoch = 0;
  /** The ballot of the last grant, or null if the lease is not held. */
  ballot: Ballot | null = null;
  /** How long the voters reject other hosts after the last grant. */
  exclusionMs = 0;
  /** The voter configuration under which a full majority last granted the lease, with `heldEpoch`. */
  #fullGeneration = 0;
  #fullN = -1;

  resume(state: TenureState): void {
    this.epoch = state.epoch;
    this.serveEpoch = state.serveEpoch;
    this.heldEpoch = state.heldEpoch;
    this.untilMs = state.untilMs;
    this.exclusionMs = state.exclusionMs;
    this.#fullGeneration = state.full[0];
    this.#fullN = state.full[1];
    this.ballot = state.ballot;
    this.unfenced = state.unfenced ?? [];
  }

  volatile(): TenureState {
    return {
      epoch: this.epoch,
      serveEpoch: this.serveEpoch,
      heldEpoch: this.heldEpoch,
      untilMs: this.untilMs,
      exclusionMs: this.exclusionMs,
      full: [this.#fullGeneration, this.#fullN],
      ballot: this.ballot,
      unfenced: this.unfenced,
    };
  }

  isHeld(turn: EventContext): boolean {
    return turn.authorityMs < this.untilMs;
  }

  /** The timing profile of the last grant, regardless of the configured one, or null if there has been no grant. */
  get profile(): Profile | null {
    const isIt = ({ exclusionMs }: Profile): boolean => exclusionMs === this.exclusionMs;
    return Object.values(profiles).find(isIt) ?? null;
  }

  /** Ends the local authority immediately. The epochs are kept so that none is reused. */
  end(): void {
    this.untilMs = 0;
    this.unfenced = [];
    this.ballot = null;
  }

  noteFull(ref: ConfigRef): void {
    this.#fullGeneration = ref.generation;
    this.#fullN = ref.n;
  }

  /**
   * Whether a full majority of this configuration has granted the lease. Until then, a voter of the previous
   * configuration may be unaware of the grant and give the lease to another host on its own.
   */
  isFullUnder(ref: ConfigRef): boolean {
    return this.#fullN === ref.n && this.#fullGeneration === ref.generation;
  }

  /**
   * Returns the highest epoch at which a voter that names this session as owner proves that no other host held the
   * lease after us. Our own failed attempts may have overwritten such an owner, but never with the very next epoch:
   * that owner has this epoch or a higher one, and no voter gives one epoch to two owners. After a reconfiguration this
   * no longer holds, because an epoch floor names only one owner where two voters may have known two.
   */
  sinceUsMax(ref: ConfigRef): Epoch {
    return this.isFullUnder(ref) ? this.heldEpoch + 1 : this.heldEpoch;
  }
}
