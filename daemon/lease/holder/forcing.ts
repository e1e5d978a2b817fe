/**
 * Takes a lease from a holder that an operator has declared dead. The first attempt finds out whether the lease is
 * parked (held without ever expiring), and by whom. If so, it is taken after the longest lease duration has passed; a
 * lease that was parked only after the takeover started is never taken. The lease is taken only from the host that the
 * operator named, because it may have moved since they checked.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Candidacy } from './candidacy.ts';
import type { Hints } from '../hints.ts';
import type { Epoch, LeaseName, Owner } from '../model.ts';
import type { Outcome } from './outcome.ts';
import { commandMsMax } from '../shared.ts';
import type { EventContext, PendingCommand } from '../event-context.ts';

/**
 * A forced takeover may override a parked (never expiring) lease only if it finds the lease parked within this time
 * after starting.
 */
const forceLearnMs = 1_000;

type Failed = Extract<Outcome, { kind: 'failed' }>;

export interface ForcingHost {
  readonly self: HostId;
  readonly name: LeaseName;
  readonly env: string;
  readonly hints: Hints;
}

export class Forcing {
  readonly #host: ForcingHost;
  readonly #candidacy: Candidacy;
  #isOn = false;
  #waiting: PendingCommand | null = null;
  #atMs = Infinity;
  #waitMs = 0;
  #learnMs = 0;
  #victim: Owner | null = null;
  #of: HostId | null = null;
  /** The holder that the voters reported in the last attempt, or null if they reported none. */
  #renewer: HostId | null = null;

  constructor(host: ForcingHost, candidacy: Candidacy) {
    this.#host = host;
    this.#candidacy = candidacy;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** The earliest time of the next attempt to take the lease by force. */
  get atMs(): number {
    return this.#atMs;
  }

  /**
   * The holder that had parked the lease (made it never expire) when the forced takeover started. Only this holder's
   * reservation may be overridden.
   */
  get victim(): Owner | null {
    return this.#victim;
  }

  /** The host that the operator declared dead, or null if no holder was known. */
  get of(): HostId | null {
    return this.#of;
  }

  nextMs(): number {
    return this.#waiting?.untilMs ?? Infinity;
  }

  begin(command: number, of: HostId | null, waitMs: number, turn: EventContext): void {
    this.#isOn = true;
    this.#victim = null;
    this.#of = of;
    this.#renewer = null;
    this.#waitMs = waitMs;
    this.#learnMs = turn.authorityMs + forceLearnMs;
    // Make the first attempt immediately, to learn who holds the lease now. A lease that is parked (reserved
    // indefinitely) only after this moment must not be taken.
    this.#atMs = turn.authorityMs;
    this.#waiting = { id: command, untilMs: turn.authorityMs + waitMs + 2 * commandMsMax };
    this.#candidacy.dueMs = turn.authorityMs;
  }

  /** Remembers the holder that the voters report, so that a timeout is not misreported as a lost quorum. */
  onFailed({ why, other }: Failed): void {
    if (why === 'busy' && other !== null) this.#renewer = other.host;
    else if (why === 'timeout') this.#renewer = null;
  }

  /**
   * Whether a forced takeover found that the lease belongs to a host other than the one that the operator declared
   * dead.
   */
  isMistaken({ why, other }: Failed): boolean {
    if (!this.#isOn || other === null || other.host === this.#host.self) return false;
    return why === 'parked' ? other.host !== this.#of : why === 'busy' && this.#isOther(other);
  }

  onMistaken({ why, other }: Failed, turn: EventContext): void {
    const waiting = this.#end();
    const { name } = this.#host;
    const holder = other?.host ?? '';
    const reason = `${holder} ${why === 'parked' ? 'has parked (reserved) it' : 'now holds it'} and was not declared dead`;
    if (waiting) turn.refuse(waiting.id, 'LEASE_BUSY', { name, reason, holder });
  }

  #isOther({ host }: Owner): boolean {
    return this.#of !== null && host !== this.#of;
  }

  /** Handles a forced takeover that found the lease parked, that is, held without an expiry time. */
  onParked(owner: Owner, turn: EventContext): void {
    // Override the reservation only if it is found right at the start. A host that parks the lease later is evidently
    // not dead.
    if (this.#victim === null && turn.authorityMs <= this.#learnMs) {
      this.#victim = owner;
      this.#atMs = turn.authorityMs + this.#waitMs;
      if (this.#waiting)
        this.#waiting = { id: this.#waiting.id, untilMs: this.#atMs + 2 * commandMsMax };
      this.#candidacy.dueMs = turn.authorityMs;
      return;
    }
    const waiting = this.#end();
    const reason = `${owner.host} parked (reserved) it in the meantime`;
    if (waiting) turn.refuse(waiting.id, 'LEASE_BUSY', { name: this.#host.name, reason });
  }

  /** Ends the forced takeover. The reply is sent later, once the workload is allowed to run. */
  onAcquired(): void {
    this.#isOn = false;
    this.#atMs = Infinity;
  }

  onOpen(epoch: Epoch, turn: EventContext): void {
    if (this.#waiting) turn.reply(this.#waiting.id, { isOk: true, epoch });
    this.#waiting = null;
  }

  /** Fails the pending command if it has timed out. Called while the lease is not held. */
  settle(turn: EventContext): void {
    if (!this.#waiting || turn.authorityMs < this.#waiting.untilMs) return;
    const { id } = this.#waiting;
    this.#end();
    const { name, env, hints } = this.#host;
    const hint = hints.last;
    const isRenewed = hint?.state === 'active' && turn.authorityMs < hint.untilMs;
    const holder = isRenewed ? hint.owner.host : this.#renewer;
    if (holder !== null)
      turn.refuse(id, 'LEASE_BUSY', { name, reason: `${holder} is still renewing it`, holder });
    else
      turn.refuse(id, 'NO_QUORUM', { env, reason: 'a quorum of voters did not grant the lease' });
  }

  #end(): PendingCommand | null {
    const waiting = this.#waiting;
    this.#waiting = null;
    this.#isOn = false;
    this.#atMs = Infinity;
    return waiting;
  }
}
