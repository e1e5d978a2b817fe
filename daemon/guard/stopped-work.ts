/**
 * Parking without an operator: what a guard holds when it, or the voters that it needs, are stopped in order runs on, nobody
 * takes it over, and it is taken up again when a majority is back. What an operator parked stays parked.
 *
 * A voter that is stopped says so and stays for a moment, since a park takes a majority: so everything may be stopped at once,
 * or one after the other in any order.
 *
 * When the machine shuts down, only replicated storage is parked, because other hosts may lack its last writes. Other leases are
 * released. A voter then delays its shutdown for as long as a holder needs its vote.
 */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { HostId } from '../../crdt/ids.ts';
import type { Log } from '../ports.ts';
import { reasonOf } from '../errors.ts';
import { writeFileDurablySync } from '../store/durable.ts';
import { readText } from '../store/latest-file.ts';
import type { GuardCommand, GuardReply, GuardStatus, LeaseStatus } from '../lease/guard-api.ts';
import { isOfObject, majorityOf } from '../lease/model.ts';
import type { LeaseName } from '../lease/model.ts';

/** A majority has it on disk by then, or does not answer. */
const parkMsMax = 2_000;
/** Others that are stopped at the same time have said so by then. */
const hearMs = 300;
/** For those who cannot do without this vote. */
const stayMs = 1_000;
/** A command to move work is put off for so long after a stop; after that the work counts as parked by an operator. */
const takeUpMs = 10_000;
/** A voter that said that it is being stopped, and is heard after this, is back: where it is asked for nothing that shows it. */
const goneMsMax = 5_000;

/** The longest that a voter delays a shutdown. A handover allows ten minutes for containers to stop. */
export const shutdownStayMsMax = 12 * 60_000;

export interface StoppedWorkParts {
  /**
   * On a file system that a boot empties and no disk holds up: the park has to be known as ours before it can be granted. After
   * a boot nothing is left that runs, and the core ends such parks by itself.
   */
  readonly runDir: string;
  readonly log: Log;
  readonly nowMs: () => number;
  readonly ask: (command: GuardCommand) => Promise<GuardReply>;
  readonly status: () => Pick<GuardStatus, 'env' | 'self' | 'voters' | 'leases'>;
  readonly isReplicated: (name: LeaseName) => boolean;
  /** To all other guards: this one is being stopped. False: there are none. */
  readonly say: () => boolean;
}

interface StoppingVoter {
  readonly sinceMs: number;
  /** The last connection to it has ended: from then on, messages of this host come from its next guard. */
  isDisconnected: boolean;
}

export class StoppedWork {
  readonly #parts: StoppedWorkParts;
  readonly #path: string;
  /** Parked here without an operator. */
  #names: readonly string[];
  readonly #stopping = new Map<HostId, StoppingVoter>();
  /** When this guard was started, or another one stopped. */
  #sinceMs: number;
  #takingUp: Promise<unknown> | null = null;
  #parking: Promise<void> | null = null;
  /** Parks that were asked for and may still come to something: for longer than anybody here waits. */
  #unanswered = 0;
  #isEnding = false;

  constructor(parts: StoppedWorkParts) {
    this.#parts = parts;
    this.#path = join(parts.runDir, 'stopped-work');
    this.#sinceMs = parts.nowMs();
    this.#names = (readText(this.#path) ?? '').split('\n').filter((name) => name !== '');
  }

  /** Another guard is being stopped. */
  onStopping(from: HostId): void {
    if (!this.#parts.status().voters.some(({ host }) => host === from)) return;
    this.#sinceMs = this.#parts.nowMs();
    this.#stopping.set(from, { sinceMs: this.#sinceMs, isDisconnected: false });
    if (!this.#isEnding && !this.#isMajorityLeft()) void this.#park();
  }

  /** No connection to another guard is left. */
  onDisconnected(from: HostId): void {
    const voter = this.#stopping.get(from);
    if (voter !== undefined) voter.isDisconnected = true;
  }

  /** Another guard's vote works. Guards that are replaced one after the other, however fast, park nothing but their own work. */
  onAccepted(from: HostId): void {
    if (this.#stopping.get(from)?.isDisconnected === true) this.#stopping.delete(from);
  }

  /** This guard is being stopped. Never rejects. The caller freezes or kills what is not parked. */
  async end(isHostStopping: () => Promise<boolean>): Promise<void> {
    this.#isEnding = true;
    if (await isHostStopping()) return await this.#shutDown();
    const { self, voters } = this.#parts.status();
    const isNeeded = voters.some(({ host }) => host === self) && this.#parts.say();
    await this.#park();
    if (!isNeeded) return;
    await pause(hearMs);
    this.#stopping.set(self, { sinceMs: this.#parts.nowMs(), isDisconnected: false });
    if (!this.#isMajorityLeft()) await pause(stayMs);
  }

  async #shutDown(): Promise<void> {
    const { status, say, nowMs, log } = this.#parts;
    const { self, voters } = status();
    await this.#settleOwnLeases();
    if (!voters.some(({ host }) => host === self)) return;
    const dueMs = nowMs() + shutdownStayMsMax;
    // Repeated, because a holder cannot park during a handover, and the handover may fail.
    for (let round = 0; say(); round += 1) {
      await pause(hearMs);
      this.#stopping.set(self, { sinceMs: nowMs(), isDisconnected: false });
      const needed = status().leases.filter((lease) => isRenewedByOther(lease, self));
      if (needed.length === 0 || this.#isMajorityLeft() || nowMs() >= dueMs) return;
      if (round === 3)
        log.info('guard.delaying-shutdown', { leases: needed.map(({ title }) => title) });
    }
  }

  /** The containers have stopped by now, and the daemon has handed over what it could. */
  async #settleOwnLeases(): Promise<void> {
    const { ask, status, isReplicated } = this.#parts;
    const reason = 'its host shuts down';
    const released = status()
      .leases.filter((lease) => isActiveObject(lease) && !isReplicated(lease.name))
      .map(({ name }) => ask({ kind: 'release', name, reason }));
    await Promise.race([Promise.all(released), pause(parkMsMax, null, { ref: false })]);
    await this.#park();
  }

  /** To be called now and then: without a majority it stays parked, and runs on. */
  async takeUp(): Promise<void> {
    const { ask, status } = this.#parts;
    if (this.#names.length === 0 || this.#isEnding) return;
    if (this.#takingUp !== null || this.#unanswered > 0 || !this.#isMajorityLeft()) return;
    const known = new Map(status().leases.map(({ name, state }) => [name, state]));
    const left = this.#names.filter((name) => (known.get(name) ?? 'parked') === 'parked');
    if (left.length < this.#names.length) this.#keep(left);
    const parked = left.filter((name) => known.has(name));
    this.#takingUp = Promise.all(parked.map((name) => ask({ kind: 'unpark', name })));
    await this.#takingUp;
    this.#takingUp = null;
  }

  /**
   * A park by an operator takes the lease out of this list, since only an operator ends it. A lease that was parked here is taken up
   * before it can move, and the client is told to ask again. Null: the core answers.
   */
  onCommand(command: GuardCommand): GuardReply | null {
    if (command.kind === 'park') {
      const left = this.#names.filter((name) => command.name !== null && name !== command.name);
      if (left.length < this.#names.length) this.#keep(left);
    }
    if (command.kind === 'unpark' && this.#isWaitingForQuorum(command.name)) {
      // Voters that are stopping would still grant it, and the lease would then expire without them.
      const details = { env: this.#parts.status().env, reason: 'it stays parked and runs on' };
      return { isOk: false, code: 'NO_QUORUM', details };
    }
    if (command.kind !== 'switch' && command.kind !== 'release') return null;
    const { self, leases } = this.#parts.status();
    const lease = leases.find(({ name }) => name === command.name);
    const isSoon = this.#parts.nowMs() - this.#sinceMs < takeUpMs;
    const isOurs = lease?.state === 'parked' && this.#names.includes(command.name);
    // One that ends would park it in the middle of the move, and has the next one take up what it has parked.
    const isParking = this.#unanswered > 0 && this.#names.includes(command.name);
    const isLeft = isOurs
      ? isSoon || this.#isEnding
      : (isParking || this.#isEnding) && lease?.state === 'active';
    if (!isLeft) return null;
    const details = { host: self, reason: 'it was stopped, and takes up again what it held' };
    return { isOk: false, code: 'GUARD_UNREACHABLE', details };
  }

  /** Says of each that is parked for a moment that it is. */
  mark(leases: readonly LeaseStatus[]): readonly LeaseStatus[] {
    if (this.#names.length === 0) return leases;
    const isOurs = ({ name, state }: LeaseStatus): boolean =>
      state === 'parked' && this.#names.includes(name);
    return leases.map((lease) => (isOurs(lease) ? { ...lease, isForMoment: true } : lease));
  }

  #isWaitingForQuorum(name: LeaseName | null): boolean {
    return name !== null && this.#names.includes(name) && !this.#isMajorityLeft();
  }

  #park(): Promise<void> {
    this.#parking ??= this.#parkNow().finally(() => (this.#parking = null));
    return this.#parking;
  }

  async #parkNow(): Promise<void> {
    const { ask, status, log } = this.#parts;
    const limit = pause(parkMsMax, null, { ref: false });
    // A lease that is being taken up is neither parked nor active, and would be missed.
    if (this.#takingUp !== null) await Promise.race([this.#takingUp, limit]);
    // A lease that was taken by command ends with its taker, and others may go on without this host's planner.
    const held = status().leases.filter(isActiveObject);
    if (held.length === 0) return;
    // Written first: a park that the next guard did not know to be ours would stay.
    this.#keep([...new Set([...this.#names, ...held.map(({ name }) => name)])]);
    this.#unanswered += 1;
    const asked = Promise.all(held.map(({ name }) => ask({ kind: 'park', name }))).finally(
      () => (this.#unanswered -= 1),
    );
    const replies = await Promise.race([asked, limit]);
    const isParked = replies?.every(({ isOk }) => isOk) === true;
    log[isParked ? 'info' : 'warn']('guard.parked', { leases: held.length, isParked });
  }

  /** Of voters that can be reached and are not being stopped. */
  #isMajorityLeft(): boolean {
    const { self, voters } = this.#parts.status();
    const nowMs = this.#parts.nowMs();
    for (const { host, lastHeardMs } of voters) {
      const sinceMs = this.#stopping.get(host)?.sinceMs ?? nowMs;
      if (lastHeardMs !== null && nowMs - lastHeardMs - sinceMs >= goneMsMax)
        this.#stopping.delete(host);
    }
    const left = voters.filter(
      ({ host, isReachable }) => (isReachable || host === self) && !this.#stopping.has(host),
    );
    return left.length >= majorityOf(voters.length);
  }

  #keep(names: readonly string[]): void {
    this.#names = names;
    try {
      writeFileDurablySync(this.#path, Buffer.from(names.map((name) => `${name}\n`).join('')));
    } catch (error) {
      this.#parts.log.error('guard.stopped-work', { error: reasonOf(error) });
    }
  }
}

function isActiveObject({ name, state }: LeaseStatus): boolean {
  return state === 'active' && isOfObject(name);
}

function isRenewedByOther({ name, holder }: LeaseStatus, self: HostId): boolean {
  if (holder === null || holder.owner.host === self) return false;
  return isOfObject(name) && holder.state === 'active' && holder.remainMs > 0;
}
