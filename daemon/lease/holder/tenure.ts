/** What the voters have granted this host for one lease: in which epoch, and until when. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Electorate } from '../chain/electorate.ts';
import { majorityOf, type Ballot, type Epoch } from '../model.ts';
import { profiles, type Profile } from '../profiles.ts';
import type { EventContext } from '../event-context.ts';
import type { ConfigRef } from '../wire/messages.ts';

/** The saved record of this host's hold on a lease, from which a restarted guard process resumes. */
export interface TenureState {
  readonly epoch: Epoch;
  readonly serveEpoch: Epoch;
  readonly heldEpoch: Epoch;
  readonly untilMs: number;
  readonly exclusionMs: number;
  /**
   * The generation and number of the voter configuration under which a majority last granted the lease. A renewal by
   * one of two voters does not count.
   */
  readonly full: readonly [number, number];
  readonly ballot: Ballot | null;
  /** Missing in state saved by older guards. */
  readonly unfenced?: readonly HostId[];
}

export class Tenure {
  /** The epoch in which the lease was acquired. The workload uses it as its fencing token. */
  epoch: Epoch = 0;
  /** The time at which the lease expires, or 0 if it is not held. */
  untilMs = 0;
  /**
   * Previous holders that must be confirmed to be off before the workload may run. Each is removed once the fence
   * command has succeeded for it.
   */
  unfenced: readonly HostId[] = [];
  /**
   * The epoch to send in the next request to the voters. It can be higher than the workload's epoch if a competing
   * host's failed attempt raised it.
   */
  serveEpoch: Epoch = 0;
  /** The epoch of the last grant by a quorum of voters. */
  heldEpoch: Epoch = 0;
  /** The Paxos ballot (attempt number) with which the lease was last granted, or null if the lease is not held. */
  ballot: Ballot | null = null;
  /** How long the voters reject other hosts after the last grant. */
  exclusionMs = 0;
  /**
   * Identifies the voter configuration under which a majority last granted the lease. A renewal by one of two voters
   * does not count.
   */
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

  /**
   * The timing profile with which the lease was last granted, regardless of the configured one, or null if it has never
   * been granted.
   */
  get profile(): Profile | null {
    const isIt = ({ exclusionMs }: Profile): boolean => exclusionMs === this.exclusionMs;
    return Object.values(profiles).find(isIt) ?? null;
  }

  /** Marks the lease as no longer held by this host. The epoch counters are kept so that none is reused. */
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
   * Whether a majority of the given voter configuration has granted the lease. Until then, a voter of the previous
   * configuration may be unaware of this holder and give the lease to another host on its own.
   */
  isFullUnder(ref: ConfigRef): boolean {
    return this.#fullN === ref.n && this.#fullGeneration === ref.generation;
  }

  /**
   * Returns how many voters must grant a renewal. One of two is enough, because a competing host would need both, unless
   * a voter has reported that they are about to change (`isFull`).
   */
  renewalQuorum({ voters, ref }: Electorate, isFull: boolean): number {
    return voters.length === 2 && !isFull && this.isFullUnder(ref) ? 1 : majorityOf(voters.length);
  }

  /**
   * Used to check that no other host has held the lease since this one did. Returns the highest epoch for which a
   * voter's report of this host as the last holder proves that.
   *
   * A failed attempt by this host may have overwritten the voter's record of another holder, but only with an epoch
   * above `heldEpoch + 1`: the other holder had at least that epoch, and no voter gives one epoch to two holders. After
   * a change of voters, `heldEpoch + 1` itself is no proof, because the new configuration records only one holder per
   * lease where two voters may have known two.
   */
  sinceUsMax(ref: ConfigRef): Epoch {
    return this.isFullUnder(ref) ? this.heldEpoch + 1 : this.heldEpoch;
  }
}
