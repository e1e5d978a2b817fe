/**
 * The hardware watchdog, which resets this host unless it is fed. The guard feeds it only while every lease that relies
 * on it either has more time left than the watchdog timeout or is verified stopped. Otherwise the host is reset before
 * any other host can start the workload.
 *
 * The kernel allows only one process to open a watchdog. While another process has it, leases that need it are not
 * acquired here.
 *
 * Some drivers cannot disarm a running watchdog (`nowayout`). The guard then keeps feeding it even if no lease needs it
 * any more, and a restarted guard resumes feeding it at startup.
 */
import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { reasonOf } from '../../base/errors.ts';
import type { GuardTimer, LeaseDesired } from '../../lease/guard-api.ts';
import type { LeaseName } from '../../lease/model.ts';
import { profiles, type Profile } from '../../lease/profiles.ts';
import type { Log } from '../../base/ports.ts';

/** How often the watchdog is fed. Kernel drivers have timeouts between 10 s and a minute. */
const petMs = 1_000;

export interface WatchdogOptions {
  readonly path: string;
  /** A marker file, cleared at boot, that records that a guard has started a watchdog that cannot be disarmed. */
  readonly markPath: string;
  readonly log: Log;
  /**
   * Returns the time until which the lease's workload may run, or Infinity if its cgroup is known to be frozen or the
   * lease has no deadline. The time is on the clock that includes suspends.
   */
  readonly openUntilMs: (name: LeaseName) => number;
  /** The sysfs directory that describes the watchdog devices. */
  readonly sysDir?: string;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  /** The watchdog's timeout, or null if the device does not exist. */
  readonly #timerMs: number | null;
  readonly #isStoppable: boolean;
  /** The leases that rely on the watchdog. */
  #armed: readonly LeaseName[] = [];
  #fd: number | null = null;
  /** The error from the last attempt to open or feed the watchdog, or null if it succeeded. */
  #failure: string | null = null;
  /** Whether the watchdog was working at the last call to `again`. */
  #isReliable = true;
  #lastPetMs = 0;
  pets = 0;

  constructor(options: WatchdogOptions) {
    this.#options = options;
    const { path, markPath, sysDir = '/sys/class/watchdog' } = options;
    const shown = (name: string): number => readNumber(join(sysDir, deviceOf(path), name));
    const seconds = shown('timeout');
    this.#timerMs = seconds > 0 ? seconds * 1_000 : null;
    this.#isStoppable = shown('nowayout') !== 1;
    if (this.#timerMs !== null && !this.#isStoppable && existsSync(markPath)) this.#open();
  }

  /** Returns the reason why leases with these timeouts cannot rely on the hardware watchdog, or null if they can. */
  faultFor(profile: Profile): string | null {
    return this.#incompatibilityWith(profile) ?? this.#failure;
  }

  /** Returns the watchdog's status for display, or null if it is neither needed nor running. */
  status(): GuardTimer | null {
    if (this.#armed.length === 0 && this.#fd === null) return null;
    return {
      path: this.#options.path,
      fault: this.#failure,
      resetMs: this.#timerMs ?? 0,
      isStoppable: this.#isStoppable,
    };
  }

  /** How long after the guard exits the watchdog resets the host, or null if it is disarmed on exit. */
  get remainsMs(): number | null {
    return this.#fd === null || this.#isStoppable ? null : this.#timerMs;
  }

  /**
   * Updates which leases rely on the hardware watchdog, given all leases of the environment. Opens the device, which
   * starts the watchdog, once a lease needs it and has compatible timeouts.
   */
  setLeases(leases: readonly Pick<LeaseDesired, 'name' | 'fence' | 'gate' | 'profile'>[]): void {
    this.#armed = leases
      .filter(({ fence, gate }) => fence === 'watchdog' && gate !== null)
      .filter(({ profile }) => this.#incompatibilityWith(profiles[profile]) === null)
      .map(({ name }) => name);
    if (this.#armed.length > 0) this.#open();
    else if (this.#isStoppable) this.close();
  }

  /**
   * Retries opening the watchdog after a failure, and should be called periodically. Returns true if its health has
   * changed.
   */
  again(): boolean {
    if (this.#failure !== null && this.#armed.length > 0) this.#open();
    const before = this.#isReliable;
    this.#isReliable = this.#failure === null;
    return this.#isReliable !== before;
  }

  /**
   * Feeds the watchdog, unless a lease that relies on it would expire before the watchdog times out. This is cheap and
   * should be called often. `nowMs` is on the clock used for lease deadlines.
   */
  pet(nowMs: number): void {
    if (this.#fd === null || nowMs - this.#lastPetMs < petMs) return;
    const timerMs = this.#timerMs ?? 0;
    const { openUntilMs } = this.#options;
    if (this.#armed.some((name) => nowMs + timerMs > openUntilMs(name))) return;
    this.#lastPetMs = nowMs;
    try {
      writeSync(this.#fd, '1');
      this.pets += 1;
      this.#failure = null;
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Disarms the watchdog by writing the magic close character. If it cannot be disarmed, this feeds it one last time. */
  close(): void {
    if (this.#fd === null) return;
    try {
      writeSync(this.#fd, 'V');
    } catch (error) {
      this.#fail(error);
    }
    closeSync(this.#fd);
    this.#fd = null;
  }

  /**
   * Opens the device without ever creating the file, because a regular file would accept every write and never reset
   * the host.
   */
  #open(): void {
    if (this.#fd !== null) return;
    const { path, markPath, log } = this.#options;
    try {
      this.#fd = openSync(path, constants.O_WRONLY);
      this.#failure = null;
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (this.#isStoppable) return;
    try {
      writeFileSync(markPath, '');
    } catch (error) {
      log.warn('guard.watchdog', { path: markPath, error: reasonOf(error) });
    }
  }

  #fail(error: unknown): void {
    const { path, log } = this.#options;
    const isBusy = error instanceof Error && 'code' in error && error.code === 'EBUSY';
    const failure = isBusy ? `${path} is in use by another process` : reasonOf(error);
    if (this.#failure !== failure) log.error('guard.watchdog', { path, error: failure });
    this.#failure = failure;
  }

  /**
   * Checks that the watchdog's timeout is short enough for the lease's timing profile. Does not open the device,
   * because that would start the watchdog.
   */
  #incompatibilityWith({ name, authorityMs, renewMs }: Profile): string | null {
    const { path } = this.#options;
    if (this.#timerMs === null) return `${path} is not a hardware watchdog`;
    const timeoutMsMax = authorityMs - renewMs - petMs;
    if (this.#timerMs <= timeoutMsMax) return null;
    return `the timeout of ${path} is ${this.#timerMs / 1_000} s, but the ${name} profile allows at most ${timeoutMsMax / 1_000} s`;
  }
}

/** Returns the device's name in sysfs. /dev/watchdog is an alias for watchdog0. */
function deviceOf(path: string): string {
  return basename(path) === 'watchdog' ? 'watchdog0' : basename(path);
}

/** Reads a number from a sysfs file, or returns NaN if it is unavailable. */
function readNumber(path: string): number {
  try {
    return Number(readFileSync(path, 'utf8'));
  } catch {
    return Number.NaN;
  }
}
