/**
 * Exchanges hints with other hosts about who holds a lease. Hints only affect when and where attempts are made; they
 * never allow a workload to start.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { Expired, Learn } from './wire/messages.ts';
import type { Epoch, LeaseName } from './model.ts';
import type { Proposer } from './holder/proposer.ts';
import type { Shared } from './shared.ts';
import type { Hint } from './status.ts';
import type { EventContext } from './event-context.ts';

const hintIntervalMs = 5_000;
/** How long a hint may be delayed so that it can be sent along with a renewal. */
const hintDelayMsMax = 1_500;

/** The view of a lease that `Hints` needs. */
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
  /** When the next hint is due, on the authority clock. */
  #tellMs = Infinity;

  constructor(host: HintedHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  /** The hint with the highest epoch, or null if there is none or this host holds the lease. */
  get last(): Hint | null {
    return this.#last;
  }

  /** The host that holds the lease according to the latest hint. */
  get holder(): HostId | null {
    return this.#last?.state === 'active' ? this.#last.owner.host : null;
  }

  /** Makes a hint due immediately. Used after a guard restart, when peers may not have received one for a long time. */
  tellSoon(): void {
    this.#tellMs = 0;
  }

  /** The time at which the holder sends its next hint even if there is no renewal to send it with. */
  get tellAtLatestMs(): number {
    return this.#tellMs + hintDelayMsMax;
  }

  /**
   * Whether to send a hint now. `isRenewing` means that a renewal is being sent, so most peers get both in one frame.
   */
  isHintDue(isRenewing: boolean, turn: EventContext): boolean {
    return turn.authorityMs >= (isRenewing ? this.#tellMs : this.tellAtLatestMs);
  }

  forget(): void {
    this.#last = null;
  }

  onLearn({ owner, epoch, state, remainMs }: Learn, turn: EventContext): void {
    if (this.#last === null || epoch >= this.#last.epoch)
      this.#last = { owner, epoch, state, untilMs: turn.authorityMs + remainMs };
  }

  onExpired({ epoch }: Expired): void {
    if (this.#last && epoch >= this.#last.epoch && this.#last.state === 'active')
      this.#last = { ...this.#last, state: 'released' };
  }

  /** Whether the latest hint has a higher epoch than the given one. */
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
