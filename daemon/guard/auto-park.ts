/**
 * Parks leases automatically when a guard process, or the voters that it depends on, are stopped cleanly. A parked
 * lease is held without renewal: its workload keeps running and no other host takes over. Renewal resumes once a quorum
 * is back, except for leases that an operator parked.
 *
 * Parking needs a quorum, so a stopping voter announces its shutdown and stays up briefly. All guards can therefore be
 * stopped at once, or one by one in any order.
 *
 * When the machine shuts down, only the leases of replicated storage are parked, because other hosts may be missing the
 * last writes. Other leases are released. A voter then delays its shutdown for as long as a lease holder needs its
 * vote.
 */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { HostId } from '../../crdt/ids.ts';
import type { Log } from '../base/ports.ts';
import { reasonOf } from '../base/errors.ts';
import { writeFileDurablySync } from '../store/durable.ts';
import { readText } from '../store/latest-file.ts';
import type { GuardCommand, GuardReply, GuardStatus, LeaseStatus } from '../lease/guard-api.ts';
import { isServiceOrStorageLease, majorityOf, type LeaseName } from '../lease/model.ts';
import { silenceMs } from '../lease/profiles.ts';

/**
 * How long to wait for the voters to confirm that a lease is parked (held without renewal). A majority that has not
 * confirmed by then is not responding.
 */
const parkMsMax = 2_000;
/** How long to wait for shutdown announcements from other guards that are being stopped at the same time. */
const announceWaitMs = 300;
/**
 * How long a stopping voter stays up, so that other hosts can still get its vote to park their leases (hold them
 * without renewal).
 */
const stayMs = 1_000;
/**
 * Leases are parked (held without renewal) while guard processes restart. For this long after a guard stops, a client
 * that wants to move such a lease is told to retry; later, the command is handled as if an operator had parked the
 * lease.
 */
const resumeGraceMs = 10_000;
/**
 * A voter that sends a message this long after announcing its shutdown is assumed to have restarted. This detects the
 * restart even if the voter is never asked to grant a lease.
 */
const goneMsMax = 5_000;

/**
 * The longest that a voter delays its machine's shutdown for lease holders that need its vote. It exceeds the ten
 * minutes that a lease handover allows for containers to stop.
 */
export const shutdownStayMsMax = 12 * 60_000;

export interface AutoParkParts {
  /**
   * The directory for the list of leases that were parked (held without renewal) automatically. It is on tmpfs, because
   * the list must be written before parking and a slow disk would delay that. Losing the list at boot is harmless,
   * because no workload is left and the lease protocol then ends such parking itself.
   */
  readonly runDir: string;
  readonly log: Log;
  readonly nowMs: () => number;
  readonly ask: (command: GuardCommand) => Promise<GuardReply>;
  readonly status: () => Pick<GuardStatus, 'env' | 'self' | 'voters' | 'leases' | 'chosen'>;
  readonly isReplicated: (name: LeaseName) => boolean;
  /** Announces this guard's shutdown to all other guards. Returns false if there are none. */
  readonly say: () => boolean;
}

interface StoppingVoter {
  readonly sinceMs: number;
  /**
   * True once the last connection to the voter has closed. Any later message from that host comes from its restarted
   * guard.
   */
  isDisconnected: boolean;
}

export class AutoPark {
  readonly #parts: AutoParkParts;
  readonly #path: string;
  /** The leases that this host parked (kept without renewal) automatically because a guard process was stopping. */
  #names: readonly string[];
  readonly #stopping = new Map<HostId, StoppingVoter>();
  /** The time at which this guard started or another voter last announced its shutdown. */
  #sinceMs: number;
  /** When another guard last connected, which it also does after a reboot. */
  #connectedMs = -Infinity;
  #resuming: Promise<unknown> | null = null;
  #parking: Promise<void> | null = null;
  /**
   * The number of unanswered requests to park leases (hold them without renewal). They may still succeed after this
   * module has stopped waiting for them.
   */
  #unanswered = 0;
  #isEnding = false;

  constructor(parts: AutoParkParts) {
    this.#parts = parts;
    this.#path = join(parts.runDir, 'stopped-work');
    this.#sinceMs = parts.nowMs();
    this.#names = (readText(this.#path) ?? '').split('\n').filter((name) => name !== '');
  }

  /**
   * Handles another voter's shutdown announcement. If no quorum would remain to renew this host's leases, parks them so
   * that they need no renewal.
   */
  onStopping(from: HostId): void {
    if (!this.#parts.status().voters.some(({ host }) => host === from)) return;
    this.#sinceMs = this.#parts.nowMs();
    this.#stopping.set(from, { sinceMs: this.#sinceMs, isDisconnected: false });
    if (!this.#isEnding && !this.#isMajorityLeft()) void this.#park();
  }

  onConnected(): void {
    this.#connectedMs = this.#parts.nowMs();
  }

  onDisconnected(from: HostId): void {
    const voter = this.#stopping.get(from);
    if (voter !== undefined) voter.isDisconnected = true;
  }

  /**
   * Records that a restarted voter is granting leases again and so counts toward the quorum. Without this, a fast
   * rolling restart would look like a loss of quorum to hosts that are not restarting.
   */
  onAccepted(from: HostId): void {
    if (this.#stopping.get(from)?.isDisconnected === true) this.#stopping.delete(from);
  }

  /**
   * Parks this host's leases (keeps them without renewal) or releases them, because this guard process is stopping.
   * Never rejects. The caller freezes or kills the workloads of any leases that are not parked.
   */
  async end(isHostStopping: () => Promise<boolean>): Promise<void> {
    this.#isEnding = true;
    if (await isHostStopping()) return await this.#shutDown();
    const { self, voters } = this.#parts.status();
    const isNeeded = voters.some(({ host }) => host === self) && this.#parts.say();
    await this.#park();
    if (!isNeeded) return;
    await pause(announceWaitMs);
    this.#stopping.set(self, { sinceMs: this.#parts.nowMs(), isDisconnected: false });
    if (!this.#isMajorityLeft()) await pause(stayMs);
  }

  async #shutDown(): Promise<void> {
    const { status, say, nowMs, log } = this.#parts;
    const { self, voters } = status();
    await this.#settleOwnLeases();
    if (!voters.some(({ host }) => host === self)) return;
    const dueMs = nowMs() + shutdownStayMsMax;
    // A voter that has rebooted is reachable some time before it votes again.
    const votesAfterMs = silenceMs(status().chosen?.config.ttlMsMax ?? 0) + stayMs;
    let neededMs = this.#connectedMs;
    // Keep repeating the shutdown announcement. A host that is in the middle of handing over a lease cannot act on it
    // yet, and must do so later if the handover fails.
    for (let round = 0; say(); round += 1) {
      await pause(announceWaitMs);
      this.#stopping.set(self, { sinceMs: nowMs(), isDisconnected: false });
      const needed = status().leases.filter((lease) => isRenewedByOther(lease, self));
      if (!this.#isMajorityLeft()) neededMs = nowMs();
      if (needed.length === 0 || nowMs() >= Math.min(dueMs, neededMs + votesAfterMs)) return;
      if (round === 3)
        log.info('guard.delaying-shutdown', { leases: needed.map(({ title }) => title) });
    }
  }

  /**
   * At machine shutdown, reserves the leases of replicated storage for this host's return and releases the other
   * leases. By now the containers have stopped and the daemon has handed over what it could.
   */
  async #settleOwnLeases(): Promise<void> {
    const { ask, status, isReplicated } = this.#parts;
    const reason = 'the host is shutting down';
    const released = status()
      .leases.filter((lease) => isActiveObject(lease) && !isReplicated(lease.name))
      .map(({ name }) => ask({ kind: 'release', name, reason }));
    await Promise.race([Promise.all(released), pause(parkMsMax, null, { ref: false })]);
    await this.#park();
  }

  /**
   * Resumes renewing the leases that were parked (held without renewal) while a guard process was stopped. Call this
   * periodically. Without a quorum the leases stay parked and their workloads keep running.
   */
  async takeUp(): Promise<void> {
    const { ask, status } = this.#parts;
    if (this.#names.length === 0 || this.#isEnding) return;
    if (this.#resuming !== null || this.#unanswered > 0 || !this.#isMajorityLeft()) return;
    const known = new Map(status().leases.map(({ name, state }) => [name, state]));
    const left = this.#names.filter((name) => (known.get(name) ?? 'parked') === 'parked');
    if (left.length < this.#names.length) this.#keep(left);
    const parked = left.filter((name) => known.has(name));
    this.#resuming = Promise.all(parked.map((name) => ask({ kind: 'unpark', name })));
    await this.#resuming;
    this.#resuming = null;
  }

  /**
   * Intercepts client commands for leases that were parked (held without renewal) automatically. If an operator parks
   * such a lease, it no longer resumes automatically. If a client wants to move one, it is told to retry, because
   * renewal must resume first. Returns null to pass the command on to the lease state machine.
   */
  onCommand(command: GuardCommand): GuardReply | null {
    if (command.kind === 'park') {
      const left = this.#names.filter((name) => command.name !== null && name !== command.name);
      if (left.length < this.#names.length) this.#keep(left);
    }
    if (command.kind === 'unpark' && this.#isWaitingForQuorum(command.name)) {
      // Refuse to resume renewing the lease. Voters that are shutting down would still agree to it, and the lease would
      // then expire once they are gone.
      const details = {
        env: this.#parts.status().env,
        reason: 'the lease stays parked (reserved for this host) and its workload keeps running',
      };
      return { isOk: false, code: 'NO_QUORUM', details };
    }
    if (command.kind !== 'switch' && command.kind !== 'release') return null;
    const { self, leases } = this.#parts.status();
    const lease = leases.find(({ name }) => name === command.name);
    const isSoon = this.#parts.nowMs() - this.#sinceMs < resumeGraceMs;
    const isOurs = lease?.state === 'parked' && this.#names.includes(command.name);
    // Do not start moving the lease while it is being parked for a guard shutdown, because the move would be
    // interrupted until the next guard process starts.
    const isParking = this.#unanswered > 0 && this.#names.includes(command.name);
    const isLeft = isOurs
      ? isSoon || this.#isEnding
      : (isParking || this.#isEnding) && lease?.state === 'active';
    if (!isLeft) return null;
    const details = { host: self, reason: 'it is restarting and has not resumed its leases yet' };
    return { isOk: false, code: 'GUARD_UNREACHABLE', details };
  }

  /**
   * Sets `isForMoment` on the leases that were parked (held without renewal) for a guard restart rather than by an
   * operator.
   */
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
    // First wait for leases whose renewal is just being resumed. They are temporarily neither parked nor active, so the
    // selection below would miss them.
    if (this.#resuming !== null) await Promise.race([this.#resuming, limit]);
    // Only service and storage leases need to survive the restart. A lease that a client requested ends with that
    // client's connection, and another host can take over the planner lease.
    const held = status().leases.filter(isActiveObject);
    if (held.length === 0) return;
    // Write the lease names to the file before parking them. The next guard process resumes only the listed leases, and
    // assumes that an operator parked any others.
    this.#keep([...new Set([...this.#names, ...held.map(({ name }) => name)])]);
    this.#unanswered += 1;
    const asked = Promise.all(held.map(({ name }) => ask({ kind: 'park', name }))).finally(
      () => (this.#unanswered -= 1),
    );
    const replies = await Promise.race([asked, limit]);
    const isParked = replies?.every(({ isOk }) => isOk) === true;
    log[isParked ? 'info' : 'warn']('guard.parked', { leases: held.length, isParked });
  }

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
  return state === 'active' && isServiceOrStorageLease(name);
}

function isRenewedByOther({ name, holder }: LeaseStatus, self: HostId): boolean {
  if (holder === null || holder.owner.host === self) return false;
  return isServiceOrStorageLease(name) && holder.state === 'active' && holder.remainMs > 0;
}
