/**
 * Exchanges hints with other hosts: informal announcements of who holds a lease. They only affect when and where a host
 * tries to acquire the lease, and never allow a workload to start.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { Expired, Learn } from './wire/messages.ts';
import type { Epoch, LeaseName, Owner } from './model.ts';
import type { Proposer } from './holder/proposer.ts';
import type { Shared } from './shared.ts';
import type { EventContext } from './event-context.ts';

const hintIntervalMs = 5_000;
/** How long an announcement of the lease's holder may be delayed so that it can be sent along with a renewal. */
const hintDelayMsMax = 1_500;
/** For this long, a report that the lease is parked outweighs the responses of voters that store no park. */
const parkReportMs = 2_000;

/**
 * Another host's report about a lease. Such reports only affect when this host tries to acquire the lease; they never
 * allow a workload to start.
 */
export interface Hint {
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly state: 'active' | 'parked' | 'released';
  /** The time at which the reported lease expires, on this host's clock. */
  readonly untilMs: number;
}

export interface HintedHost {
  readonly name: LeaseName;
  readonly env: string;
  readonly epoch: Epoch;
  readonly proposer: Proposer;
}

export class Hints {
  readonly #host: HintedHost;
  readonly #shared: Shared;
  #last: Hint | null = null;
  /** The time at which this host should next announce that it holds the lease. */
  #tellMs = Infinity;

  constructor(host: HintedHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  /**
   * The newest announcement received about the lease's holder, by epoch, or null if there is none or this host holds
   * the lease.
   */
  get last(): Hint | null {
    return this.#last;
  }

  /** The host that holds the lease according to the latest announcement received. */
  get holder(): HostId | null {
    return this.#last?.state === 'active' ? this.#last.owner.host : null;
  }

  /**
   * Schedules an immediate announcement that this host holds the lease. Used after a restart of the guard process, when
   * peers may not have received one for a long time.
   */
  tellSoon(): void {
    this.#tellMs = 0;
  }

  /** The time by which the holder must announce itself again, even if there is no renewal to send the announcement with. */
  get tellAtLatestMs(): number {
    return this.#tellMs + hintDelayMsMax;
  }

  /**
   * Whether to announce now that this host holds the lease. `isRenewing` means that a renewal is being sent, so most
   * peers get both in one network frame.
   */
  isHintDue(isRenewing: boolean, turn: EventContext): boolean {
    return turn.authorityMs >= (isRenewing ? this.#tellMs : this.tellAtLatestMs);
  }

  forget(): void {
    this.#last = null;
  }

  onLearn(from: HostId, { owner, epoch, state, remainMs }: Learn, turn: EventContext): void {
    const last = this.#last;
    // Voters report a park with a higher epoch than the one with which its holder announces the unpark. A voter waits
    // for the other voters instead, because it would not ask them again.
    const isFromParkedHolder =
      last?.state === 'parked' && from === last.owner.host && from === owner.host;
    const isVoter = this.#shared.electorate?.voters.includes(turn.self) === true;
    if (last === null || epoch >= last.epoch || (isFromParkedHolder && !isVoter))
      this.#last = { owner, epoch, state, untilMs: turn.authorityMs + remainMs };
  }

  onExpired({ epoch }: Expired, turn: EventContext): void {
    const last = this.#last;
    if (last === null || epoch < last.epoch) return;
    if (last.state === 'parked' && turn.authorityMs < last.untilMs + parkReportMs) return;
    this.#last = { ...last, state: 'released' };
  }

  /** Whether the given epoch is outdated, because another host has announced the lease with a higher one. */
  isPast(epoch: Epoch): boolean {
    return this.#last !== null && epoch < this.#last.epoch;
  }

  tell(state: Learn['state'], to: readonly HostId[], turn: EventContext): void {
    this.#tellMs = state === 'active' ? turn.authorityMs + hintIntervalMs : Infinity;
    const { name, env, epoch, proposer } = this.#host;
    const remainMs = Math.max(0, proposer.tenure.untilMs - turn.authorityMs);
    const owner = { host: turn.self, session: this.#shared.session };
    const message: Learn = { kind: 'learn', env, name, owner, epoch, remainMs, state };
    for (const host of to) if (host !== turn.self) turn.send(host, message);
  }
}
