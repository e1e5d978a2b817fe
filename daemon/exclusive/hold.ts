/**
 * Runs daemon tasks that only one host may run at a time. `withLease` acquires a lease through the local guard process,
 * runs the task and releases the lease.
 *
 * Unlike a container, such a task cannot be frozen when the lease is lost, so it must stop itself. It gets an abort
 * signal that fires before the lease expires, `assertHeld` to call before each critical step, and the lease's epoch as
 * a fencing token. The remaining time is counted from before the guard was queried, so a slow socket or a stalled event
 * loop cannot make the lease appear to last longer.
 */
import type { HostId } from '../../crdt/ids.ts';
import { ClusterError, errorTable, reasonOf, type ErrorCode } from '../base/errors.ts';
import { chainLimits } from '../lease/chain/voter-config.ts';
import type { LeaseApi } from './api.ts';
import type { GuardReply, GuardStatus, LeaseDesired, LeaseStatus } from '../lease/guard-api.ts';
import { leaseLimits, type Epoch, type LeaseName, type ProfileName } from '../lease/model.ts';
import { profiles } from '../lease/profiles.ts';
import type { Clock, Log, Timer } from '../base/ports.ts';
import { Timers } from '../../plugins/timers.ts';
import { bareLease } from './desired.ts';
import { settledOrAborted } from '../net/timeout-signal.ts';

export interface Hold {
  readonly name: LeaseName;
  /** The fencing token, which increases with every new holder. */
  readonly epoch: Epoch;
  /** Aborts before the lease expires, and when the caller cancels or the daemon stops. */
  readonly signal: AbortSignal;
  /** Checks the lease against the current time, and throws LEASE_LOST if it may have expired. */
  assertHeld(): void;
}

export interface HoldOptions {
  /** A display name for the lease. Defaults to its name. */
  readonly title?: string;
  /**
   * The timing profile. Defaults to `wan`, because a daemon task can tolerate a five-second failover and should not
   * lose its lease on a busy host.
   */
  readonly profile?: ProfileName;
  /** How long to wait for another holder to release the lease, in milliseconds. Defaults to 0. */
  readonly waitMs?: number;
  /**
   * The lowest acceptable epoch (the counter that increases with every new holder). If all earlier epochs were lower,
   * the lease gets exactly this one.
   */
  readonly epochMin?: Epoch;
  readonly signal?: AbortSignal;
}

/**
 * Runs a task under a lease and settles once the task has. Before the task starts, it may reject with LEASE_BUSY,
 * NO_QUORUM, GUARD_UNREACHABLE or BUSY. It rejects with LEASE_LOST if the lease was lost before the task finished,
 * regardless of the task's result, and otherwise with the task's own error.
 */
export type WithLease = <T>(
  name: LeaseName,
  options: HoldOptions,
  work: (hold: Hold) => Promise<T>,
) => Promise<T>;

export interface LeaseHoldsOptions {
  readonly guard: Pick<LeaseApi, 'status' | 'command' | 'look' | 'onChange'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly env: string;
  readonly self: HostId;
  hostName(): string;
  /** Returns the members of the environment, which the guard process notifies when the lease changes. */
  hosts(): readonly HostId[];
}

export const holdLimits = Object.freeze({
  /** Maximum number of leases that this daemon holds or requests at once. */
  holdsMax: 64,
  /** The retry delay when the lease is busy, for example because this host is still releasing it. */
  askAgainMs: 100,
  releaseMsMax: 5_000,
});

export class LeaseHolds {
  readonly #options: LeaseHoldsOptions;
  /** The last queued task for each lease. Local tasks that need the same lease run one after another. */
  readonly #tails = new Map<LeaseName, Promise<void>>();
  readonly #ending = new AbortController();
  #count = 0;

  constructor(options: LeaseHoldsOptions) {
    this.#options = options;
  }

  /** Aborts all running tasks. Their leases are released when the connection to the guard closes. */
  stop(): void {
    this.#ending.abort(this.#unreachable('the daemon is stopping'));
  }

  withLease: WithLease = async (name, options, work) => {
    const { holdsMax } = holdLimits;
    if (this.#count >= holdsMax) throw new ClusterError('BUSY', { max: holdsMax, what: 'leases' });
    const signals = options.signal === undefined ? [] : [options.signal];
    const signal = AbortSignal.any([this.#ending.signal, ...signals]);
    signal.throwIfAborted();
    const dueMs = this.#options.clock.monotonicMs() + (options.waitMs ?? 0);
    const before = this.#tails.get(name);
    const done = Promise.withResolvers<void>();
    const tail = Promise.all([before, done.promise]).then(() => {
      if (this.#tails.get(name) === tail) this.#tails.delete(name);
    });
    this.#tails.set(name, tail);
    this.#count += 1;
    try {
      if (before !== undefined) await this.#waitForPrevious(name, before, dueMs, signal);
      const epoch = await this.#acquire(name, options, dueMs, signal);
      return await this.#run(name, epoch, options, signal, work);
    } finally {
      this.#count -= 1;
      done.resolve();
    }
  };

  /**
   * Resolves to true on the one host that is first to claim this number. Each epoch of a lease is granted at most once,
   * so only one host can get exactly the epoch that stands for the number.
   */
  claim(name: LeaseName, number: number, waitMs: number): Promise<boolean> {
    // Every forced replacement of the voters has raised all epochs.
    const generation = this.#options.guard.status()?.chosen?.config.generation ?? 0;
    const epochMin = generation * chainLimits.forceEpochJump + number;
    return this.withLease(name, { epochMin, waitMs }, ({ epoch }) =>
      Promise.resolve(epoch === epochMin),
    );
  }

  /** Waits for the previous local task with the same lease. Rejects with LEASE_BUSY if it does not finish in time. */
  async #waitForPrevious(
    name: LeaseName,
    before: Promise<void>,
    dueMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const pending = Promise.withResolvers<void>();
    const { clock } = this.#options;
    const timer = clock.setTimer(Math.max(0, dueMs - clock.monotonicMs()), () =>
      pending.reject(
        new ClusterError('LEASE_BUSY', { name, reason: 'another task in this daemon holds it' }),
      ),
    );
    void before.then(pending.resolve);
    await settledOrAborted(pending, signal).finally(() => timer.cancel());
  }

  async #acquire(
    name: LeaseName,
    options: HoldOptions,
    dueMs: number,
    signal: AbortSignal,
  ): Promise<Epoch> {
    const { guard, clock, self } = this.#options;
    const { title = name, profile = 'wan', epochMin = 0 } = options;
    const lease = leaseByCommand({ name, title, profile, self, hosts: this.#options.hosts() });
    for (;;) {
      const waitMs = Math.max(0, dueMs - clock.monotonicMs());
      const command = { kind: 'acquire', lease, waitMs, epochMin } as const;
      let reply: GuardReply;
      try {
        reply = await guard.command(command, signal);
      } catch (error) {
        // Cancel the request, because the guard process could otherwise still acquire the lease for a task that will
        // never run.
        await this.#release(name, 'the request was canceled');
        throw error;
      }
      if (reply.isOk) return reply.epoch ?? 0;
      const { askAgainMs } = holdLimits;
      if (reply.code !== 'LEASE_BUSY' || waitMs <= askAgainMs) throw this.#toError(name, reply);
      await new Timers(this.#options.clock).sleep(askAgainMs, signal);
    }
  }

  async #run<T>(
    name: LeaseName,
    epoch: Epoch,
    options: HoldOptions,
    signal: AbortSignal,
    work: (hold: Hold) => Promise<T>,
  ): Promise<T> {
    const { profile = 'wan' } = options;
    const monitor = new LeaseMonitor({ ...this.#options, name, epoch, profile });
    const onAbort = (): void => monitor.abort(signal.reason);
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      if (signal.aborted) onAbort();
      await monitor.start();
      const result = await work(monitor.hold);
      monitor.hold.assertHeld();
      return result;
    } catch (error) {
      throw monitor.lost === null || error === monitor.lost ? error : monitor.lostBecause(error);
    } finally {
      signal.removeEventListener('abort', onAbort);
      monitor.stop();
      await this.#release(name, 'the task has finished');
    }
  }

  /**
   * Releases the lease and ignores errors. If the release fails, the lease still ends when it expires or when the
   * connection to the guard process closes.
   */
  async #release(name: LeaseName, reason: string): Promise<void> {
    const { guard, log } = this.#options;
    const limit = AbortSignal.timeout(holdLimits.releaseMsMax);
    try {
      await guard.command({ kind: 'release', name, reason }, limit);
    } catch (error) {
      log.debug('lease.not-released', { name, error: reasonOf(error) });
    }
  }

  #toError(name: LeaseName, reply: GuardReply & { readonly isOk: false }): ClusterError {
    const { env } = this.#options;
    const { code, details } = reply;
    // A timeout means that too few voters responded. If another host held the lease, the error would be LEASE_BUSY.
    if (code === 'LEASE_TIMED_OUT')
      return new ClusterError('NO_QUORUM', { env, reason: `lease ${name} was not granted` });
    if (code === 'GUARD_UNREACHABLE') return this.#unreachable(String(details['reason']));
    if (!Object.hasOwn(errorTable, code))
      return new ClusterError('INTERNAL', {
        reason: `the guard process returned the unknown error code ${code}`,
      });
    return new ClusterError(code as ErrorCode, {
      host: this.#options.hostName(),
      reason: code,
      ...details,
      name,
    });
  }

  #unreachable(reason: string): ClusterError {
    return new ClusterError('GUARD_UNREACHABLE', { host: this.#options.hostName(), reason });
  }
}

interface LeaseMonitorOptions extends LeaseHoldsOptions {
  readonly name: LeaseName;
  readonly epoch: Epoch;
  readonly profile: ProfileName;
}

/** Monitors a held lease and tracks the time until which it is certainly valid. */
class LeaseMonitor {
  readonly hold: Hold;
  lost: ClusterError | null = null;
  readonly #options: LeaseMonitorOptions;
  readonly #controller = new AbortController();
  /** The lease's deadline on the daemon's clock, minus the safety margin. */
  #untilMs = Number.NEGATIVE_INFINITY;
  #endTimer: Timer | null = null;
  #pollTimer: Timer | null = null;
  #unsubscribe: () => void = () => {};
  #isStopped = false;

  constructor(options: LeaseMonitorOptions) {
    this.#options = options;
    const { name, epoch } = options;
    const { signal } = this.#controller;
    this.hold = { name, epoch, signal, assertHeld: () => this.#assertHeld() };
  }

  /** Starts monitoring. Rejects with LEASE_LOST if the lease was lost right after it was acquired. */
  async start(): Promise<void> {
    await this.#poll();
    this.#assertHeld();
    // Subscribe only now, because an earlier status update could predate the guard's reply.
    this.#unsubscribe = this.#options.guard.onChange(() =>
      this.#checkStatus(this.#options.guard.status()),
    );
    this.#schedulePoll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#endTimer?.cancel();
    this.#pollTimer?.cancel();
  }

  /** Aborts the task because it was canceled, not because the lease was lost. */
  abort(reason: unknown): void {
    this.#controller.abort(reason);
  }

  lostBecause(cause: unknown): ClusterError {
    const { name } = this.#options;
    const reason = String(this.lost?.details['reason']);
    return new ClusterError('LEASE_LOST', { name, reason }, cause);
  }

  #schedulePoll(): void {
    const { clock, profile } = this.#options;
    this.#pollTimer = clock.setTimer(profiles[profile].renewMs / 2, () => {
      void this.#poll().then(() => {
        if (!this.#isStopped && this.lost === null) this.#schedulePoll();
      });
    });
  }

  /**
   * Asks the guard for the lease's remaining time. Never rejects; if the guard does not respond, the last known
   * deadline applies.
   */
  async #poll(): Promise<void> {
    const { clock, guard, log, name } = this.#options;
    const askedMs = clock.monotonicMs();
    try {
      const status = await guard.look(this.#controller.signal);
      const lease = this.#checkStatus(status);
      if (lease !== null) this.#extend(askedMs + (lease.remainMs ?? 0));
    } catch (error) {
      log.debug('lease.not-confirmed', { name, error: reasonOf(error) });
    }
  }

  #extend(endMs: number): void {
    const { clock, profile } = this.#options;
    this.#untilMs = Math.max(this.#untilMs, endMs - profiles[profile].freezeBeforeMs);
    this.#endTimer?.cancel();
    if (this.#isStopped) return;
    const leftMs = Math.max(0, this.#untilMs - clock.monotonicMs());
    this.#endTimer = clock.setTimer(leftMs, () => this.#lose('it was not renewed in time'));
  }

  /**
   * Returns the lease's status. If the guard process has lost the lease since this task acquired it, even briefly,
   * marks the lease as lost and returns null.
   */
  #checkStatus(status: GuardStatus | null): LeaseStatus | null {
    const { name, epoch } = this.#options;
    if (status === null) {
      this.#lose('the connection to the guard process was lost');
      return null;
    }
    const lease = status.leases.find((one) => one.name === name);
    if (lease?.state === 'active' && lease.epoch === epoch) return lease;
    this.#lose('the guard process no longer holds it');
    return null;
  }

  #assertHeld(): void {
    const { clock } = this.#options;
    if (this.lost === null && clock.monotonicMs() >= this.#untilMs)
      this.#lose('it was not renewed in time');
    if (this.lost !== null) throw this.lost;
    this.#controller.signal.throwIfAborted();
  }

  #lose(reason: string): void {
    if (this.lost !== null || this.#isStopped) return;
    const { name } = this.#options;
    this.lost = new ClusterError('LEASE_LOST', { name, reason });
    this.#controller.abort(this.lost);
    this.stop();
  }
}

/**
 * Describes a lease that the daemon requests explicitly for a task, rather than through the desired state. Any member
 * may hold it, and the requesting host is listed first.
 */
export function leaseByCommand(options: {
  readonly name: LeaseName;
  readonly title: string;
  readonly profile: ProfileName;
  readonly self: HostId;
  readonly hosts: readonly HostId[];
  /** The name of the cgroup to freeze when the lease is lost, or null if no processes run under the lease. */
  readonly gate?: string | null;
}): LeaseDesired {
  const { name, title, profile, self, hosts, gate = null } = options;
  const others = hosts.filter((host) => host !== self);
  const candidates = [self, ...others].slice(0, leaseLimits.candidatesMax);
  return { ...bareLease(name, title), profile, candidates, mayAcquire: true, gate };
}
