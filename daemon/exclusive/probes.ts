/**
 * Health probes that check whether this host can still run the workloads of its leases. They run while any lease is
 * held, and until a failure clears. A host cannot serve a workload if its container engine hangs or its disk accepts no
 * writes, and if the run directory is full, it cannot write the file that tells a workload when its lease expires. A
 * failure does not stop any workload; the guard process hands the lease over once another host is ready.
 */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock, Log } from '../base/ports.ts';
import { isNotFound } from '../store/durable.ts';
import { statSync } from 'node:fs';
import { Timers } from '../../plugins/timers.ts';
import { readTextOrEmpty } from '../base/system-calls.ts';

const probeEveryMs = 1_000;
/** The disk counts as failing if the probe's write is pending and no other I/O completes for this long. */
const diskLimitMs = 5_000;
/** The disk also counts as failing if other I/O delays the probe's write for this long. */
const busyDiskLimitMs = 60_000;
/**
 * The maximum time between two probes that is counted against the disk. A longer gap means that this process got no CPU
 * time, which is not the disk's fault.
 */
const countedGapMsMax = 2 * probeEveryMs;
/**
 * How long the container engine may be hung or absent. An absent one gets more time, because it is usually just
 * restarting.
 */
const engineHungMs = 5_000;
export const engineAbsentMs = 30_000;
/** When a diskless host loses a pool host, all its I/O waits until md drops that copy. */
const disklessPauseMs = 30_000;

export interface LeaseProbesOptions {
  readonly stateDir: string;
  readonly runDir: string;
  readonly isDiskless: boolean;
  readonly clock: Clock;
  readonly log: Log;
  engine(): 'ok' | 'absent' | 'hung';
  /** Whether any lease is held. If none is, probes run only while one of them is failing. */
  isNeeded(): boolean;
  /** Returns the number of completed I/O operations on the state directory's disk. See `diskProgress`. */
  diskProgress(): number | null;
  onChange(): void;
}

export class LeaseProbes {
  readonly #options: LeaseProbesOptions;
  readonly #timers: Timers;
  #isWriting = false;
  /** How long the current probe write has been pending, and for how much of that time the disk has completed no I/O. */
  #waitedMs = 0;
  #idleMs = 0;
  #progress: number | null = null;
  #lastProbeMs: number | null = null;
  #lastWriteFailed = false;
  #lastRunWriteFailed = false;
  #engineBadSinceMs: number | null = null;
  /** True if the engine was absent and has not responded since, which means that it is starting rather than hung. */
  #wasEngineAbsent = false;
  #failing: readonly string[] = [];

  constructor(options: LeaseProbesOptions) {
    this.#options = options;
    this.#timers = new Timers(options.clock);
  }

  start(): void {
    this.#timers.every(probeEveryMs, () => this.#probe());
  }

  stop(): void {
    this.#timers.stop();
  }

  /** Returns the sorted names of the failing probes: 'disk', 'engine' or 'run directory'. */
  failing(): readonly string[] {
    return this.#failing;
  }

  #probe(): void {
    // Keep probing after a failure even if this host no longer holds any lease. Otherwise it would appear healthy and
    // be given the lease again.
    const isNeeded = this.#options.isNeeded() || this.#failing.length > 0;
    const nowMs = this.#options.clock.monotonicMs();
    const engine = this.#options.engine();
    this.#engineBadSinceMs =
      engine === 'ok' || !isNeeded ? null : (this.#engineBadSinceMs ?? nowMs);
    this.#wasEngineAbsent = engine !== 'ok' && (engine === 'absent' || this.#wasEngineAbsent);
    const pauseMs = this.#options.isDiskless ? disklessPauseMs : 0;
    const engineLimitMs = pauseMs + (this.#wasEngineAbsent ? engineAbsentMs : engineHungMs);
    this.#wait(nowMs);
    if (isNeeded && !this.#isWriting) void this.#write(nowMs);
    const isDiskSlow = this.#idleMs >= pauseMs + diskLimitMs || this.#waitedMs >= busyDiskLimitMs;
    const isEngineBad =
      this.#engineBadSinceMs !== null && nowMs - this.#engineBadSinceMs >= engineLimitMs;
    const isDiskBad = isNeeded && (isDiskSlow || this.#lastWriteFailed);
    const isRunDirBad = isNeeded && this.#lastRunWriteFailed;
    const failing = [
      ...(isDiskBad ? ['disk'] : []),
      ...(isEngineBad ? ['engine'] : []),
      ...(isRunDirBad ? ['run directory'] : []),
    ];
    if (failing.join() === this.#failing.join()) return;
    this.#options.log.warn('lease.probes', { failing });
    this.#failing = failing;
    this.#options.onChange();
  }

  /**
   * Adds up how long the probe's write has been pending. Time in which this process got no CPU is left out, because an
   * overloaded host does not have a failing disk, and moving the load would not help.
   */
  #wait(nowMs: number): void {
    const passedMs = Math.min(nowMs - (this.#lastProbeMs ?? nowMs), countedGapMsMax);
    this.#lastProbeMs = nowMs;
    if (!this.#isWriting) return;
    const progress = this.#options.diskProgress();
    const hasMoved = progress !== null && this.#progress !== null && progress > this.#progress;
    this.#progress = progress;
    this.#waitedMs += passedMs;
    this.#idleMs = hasMoved ? 0 : this.#idleMs + passedMs;
  }

  /** Performs the probe writes. Only one runs at a time, because they would pile up on a hung disk. */
  async #write(nowMs: number): Promise<void> {
    this.#isWriting = true;
    this.#progress = this.#options.diskProgress();
    const { stateDir, runDir } = this.#options;
    // The run directory is in memory, so a write to it succeeds or fails immediately.
    this.#lastRunWriteFailed = !(await this.#tryWrite(runDir, nowMs, this.#lastRunWriteFailed));
    this.#lastWriteFailed = !(await this.#tryWrite(stateDir, nowMs, this.#lastWriteFailed));
    this.#isWriting = false;
    this.#waitedMs = this.#idleMs = 0;
  }

  async #tryWrite(dir: string, nowMs: number, isKnown: boolean): Promise<boolean> {
    try {
      await using file = await open(join(dir, probeFile), 'w', 0o600);
      await file.write(`${Math.round(nowMs)}\n`);
      await file.datasync();
      return true;
    } catch (error) {
      // The run directory was deleted, and the guard will recreate it.
      if (isNotFound(error) && dir === this.#options.runDir) return true;
      if (!isKnown)
        this.#options.log.warn('lease.disk-probe-failed', { dir, error: String(error) });
      return false;
    }
  }
}

const probeFile = 'lease-probe';

/** The indexes of the completed reads and writes in `/sys/dev/block/…/stat`. */
const finishedFields = [0, 4];

/**
 * Returns a function that reads the number of completed I/O operations on the directory's disk, or null if the kernel
 * reports none. A busy disk delays a new write but completes others, whereas a failing disk completes none. Reading the
 * kernel's counters needs no disk access.
 */
export function diskProgress(directory: string): () => number | null {
  const file = statFileOf(directory);
  return () => {
    if (file === null) return null;
    // The statistics file may be inaccessible if the daemon runs in a container.
    const fields = readTextOrEmpty(file).trim().split(/\s+/).map(Number);
    const sum = finishedFields.reduce((total, field) => total + (fields[field] ?? Number.NaN), 0);
    return Number.isFinite(sum) ? sum : null;
  };
}

/**
 * Returns the path of the disk's statistics file, or null if the file system has no block device (tmpfs, overlay or a
 * network file system).
 */
function statFileOf(directory: string): string | null {
  try {
    const { dev } = statSync(directory, { bigint: true });
    const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn);
    const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn);
    return major === 0n ? null : `/sys/dev/block/${major}:${minor}/stat`;
  } catch {
    // The directory does not exist yet, so its disk is unknown.
    return null;
  }
}
