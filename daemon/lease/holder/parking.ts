/**
 * Implements the park and unpark commands. Parking makes a lease permanent, so that it survives a shutdown of all
 * hosts, and unparking resumes normal renewals. Each command replies once a majority of voters has stored the change
 * durably. The lease is held as usual until then. The resulting state change is made in `agent.ts`, not here.
 */
import type { Candidacy } from './candidacy.ts';
import type { CurrentCopies } from './current-copies.ts';
import type { Ballot, Epoch, LeaseName } from '../model.ts';
import type { Outcome } from './outcome.ts';
import type { Proposer } from './proposer.ts';
import { commandMsMax, type Shared } from '../shared.ts';
import type { EventContext, PendingCommand } from '../event-context.ts';

export interface ParkingHost {
  readonly name: LeaseName;
  readonly env: string;
  readonly epoch: Epoch;
  readonly isHolding: boolean;
  /** The id of the guard session (one run of the guard process) that last acquired the lease. */
  readonly heldBySession: string;
  readonly copies: Pick<CurrentCopies, 'isStored'>;
  renewNow(turn: EventContext): void;
}

export class Parking {
  readonly #host: ParkingHost;
  readonly #shared: Shared;
  readonly #proposer: Proposer;
  readonly #candidacy: Candidacy;
  #parking: PendingCommand | null = null;
  #unparking: PendingCommand | null = null;
  /** Identifies the last renewal before parking was requested. Parking starts only once a newer renewal has succeeded. */
  #before: Ballot | null = null;
  /** True if the voters refused to simply resume renewals of the parked lease, so it must be acquired from scratch. */
  #isUnparkFull = false;
  /** True once the voters have stored that no standby is current, which must precede the park. */
  #isOnlyCurrentCopy = false;

  constructor(host: ParkingHost, shared: Shared, proposer: Proposer, candidacy: Candidacy) {
    this.#host = host;
    this.#shared = shared;
    this.#proposer = proposer;
    this.#candidacy = candidacy;
  }

  get isParking(): boolean {
    return this.#parking !== null;
  }

  get isUnparking(): boolean {
    return this.#unparking !== null;
  }

  nextMs(): number {
    return Math.min(this.#parking?.untilMs ?? Infinity, this.#unparking?.untilMs ?? Infinity);
  }

  park(command: number, turn: EventContext): void {
    this.#parking = { id: command, untilMs: turn.authorityMs + commandMsMax };
    this.#candidacy.dueMs = turn.authorityMs;
    this.#renewFirst(turn);
  }

  /**
   * Renews the lease before parking it (making it permanent). No renewals are sent while the voters write that change
   * to disk, which may take all of the lease's remaining time.
   */
  #renewFirst(turn: EventContext): void {
    this.#before = this.#proposer.tenure.ballot;
    this.#host.renewNow(turn);
  }

  /**
   * Returns the time of the next attempt to park the lease (hold it without renewal), or Infinity while a response is
   * pending.
   */
  nextParkMs(): number {
    return this.#mayPark ? this.#candidacy.dueMs : Infinity;
  }

  get #mayPark(): boolean {
    const { purpose, tenure } = this.#proposer;
    return purpose === null && tenure.ballot !== this.#before && this.#isOnlyCurrentCopy;
  }

  unpark(command: number, turn: EventContext): void {
    this.#unparking = { id: command, untilMs: turn.authorityMs + commandMsMax };
    this.#isUnparkFull = false;
    this.#candidacy.dueMs = turn.authorityMs;
  }

  settle(turn: EventContext): void {
    if (this.#parking) this.#settlePark(this.#parking, turn);
    if (this.#unparking) this.#settleUnpark(this.#unparking, turn);
  }

  #settlePark(parking: PendingCommand, turn: EventContext): void {
    const { electorate, session } = this.#shared;
    this.#isOnlyCurrentCopy = this.#host.copies.isStored(turn);
    if (!this.#host.isHolding) this.#refusePark('this host does not hold the lease', turn);
    else if (turn.authorityMs >= parking.untilMs)
      this.#refusePark('the request to park the lease (reserve it indefinitely) timed out', turn);
    else if (electorate && this.#mayPark && turn.authorityMs >= this.#candidacy.dueMs)
      this.#proposer.park(electorate, session, turn);
  }

  #settleUnpark(unparking: PendingCommand, turn: EventContext): void {
    const { electorate, session } = this.#shared;
    const proposer = this.#proposer;
    if (turn.authorityMs >= unparking.untilMs) {
      this.#unparking = null;
      const reason =
        'the lease stays parked (reserved for this host) and its workload keeps running';
      turn.refuse(unparking.id, 'NO_QUORUM', { env: this.#host.env, reason });
    } else if (
      electorate &&
      proposer.purpose === null &&
      turn.authorityMs >= this.#candidacy.dueMs
    ) {
      if (this.#isUnparkFull || this.#host.heldBySession !== session)
        proposer.acquire(electorate, session, null, turn);
      else proposer.unpark(electorate, session, turn);
    }
  }

  // ---- Outcomes
  // -----------------------------------------------------------------------------------------------------------

  /** Replies to the `park` command once the voters have stored that the lease no longer expires. */
  onParked(turn: EventContext): void {
    if (this.#parking) turn.reply(this.#parking.id, { isOk: true, epoch: this.#host.epoch });
    this.#parking = null;
  }

  onParkFailed(why: string, turn: EventContext): void {
    if (this.#parking && turn.authorityMs >= this.#parking.untilMs)
      this.#refusePark(`the voters did not agree to reserve the lease indefinitely (${why})`, turn);
    this.#candidacy.backOff(0, turn.authorityMs);
    this.#renewFirst(turn);
  }

  /** Fails the park command because the lease expired first. */
  onLost(turn: EventContext): void {
    if (this.#parking)
      this.#refusePark('the lease expired before it could be parked (reserved indefinitely)', turn);
  }

  #refusePark(reason: string, turn: EventContext): void {
    const parking = this.#parking;
    this.#parking = null;
    if (this.#proposer.purpose === 'park') this.#proposer.cancel();
    this.#host.renewNow(turn);
    if (parking) turn.refuse(parking.id, 'NO_QUORUM', { env: this.#host.env, reason });
  }

  /** Replies to the unpark command once the lease is no longer parked, whether this host or another one now holds it. */
  onUnparked(turn: EventContext): void {
    if (this.#unparking) turn.reply(this.#unparking.id, { isOk: true, epoch: this.#host.epoch });
    this.#unparking = null;
    this.#isUnparkFull = false;
  }

  onUnparkFailed({ purpose, why }: Extract<Outcome, { kind: 'failed' }>, turn: EventContext): void {
    this.#candidacy.backOff(0, turn.authorityMs);
    if (purpose === 'unpark' && (why === 'epoch' || why === 'busy' || why === 'parked')) {
      this.#isUnparkFull = true;
      this.#candidacy.dueMs = turn.authorityMs;
    }
  }

  /**
   * Fails the pending `unpark` command because the voters were forcibly replaced, and the new ones do not know that the
   * lease was reserved for this host.
   */
  onForcedOut(turn: EventContext): void {
    if (!this.#unparking) return;
    const { id } = this.#unparking;
    this.#unparking = null;
    const reason = 'the voters were replaced by force in the meantime';
    turn.refuse(id, 'LEASE_LOST', { name: this.#host.name, reason });
  }
}
