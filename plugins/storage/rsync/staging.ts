/**
 * A copy of one moment of storage that never rests: it lies beside the active one, brought up to date while the workload runs and then
 * once more while it is paused, which takes only what was written in between. All other hosts copy from it at their own
 * speed, so that the workload stands still for as long as a local copy takes, and once for all of them.
 */
import { spawn } from 'node:child_process';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CopyError } from '../copy-error.ts';
import { assertRoom, NoRoomError, withinRoom } from '../room.ts';
import { isPassing, localOptions } from './copy.ts';
import { distrust } from './scan.ts';

/** The workload is stopped for at most so long; twice as long after that was too short, as on a busy host. */
const pauseMsMin = 500;
const pauseMsMax = 4_000;
/** By so much stamps may be older than what they are on. */
const stampMsMax = 1_000;
/** Younger than this it is served again; the guard pauses no more often, and after a long pause later still. */
export const freshMs = 2_100;
/** Of a pass that was killed. */
const tooLateExit = 137;
/** While the workload runs; a first copy may be large. */
const openPassMsMax = 3_600_000;

export interface StagingOptions {
  /** Directories of the original and of its copy. */
  readonly from: string;
  readonly to: string;
  /** Of what is copied, as far as it was counted. */
  readonly bytes: () => number;
  readonly monotonicMs: () => number;
  /** As of `StoragePorts`. */
  readonly pause: (maxMs: number) => Promise<(() => Promise<boolean>) | null>;
  /** As of `Flush`. */
  readonly flush: () => Promise<number>;
  /** Gives the state that is there now a version; called while the workload is paused. */
  readonly count: () => Promise<number>;
  /** Called when even the longest pause was too short. */
  readonly onTooSlow: () => void;
}

export class StagingCopy {
  readonly #options: StagingOptions;
  #version: number | null = null;
  #takenMs = Number.NEGATIVE_INFINITY;
  #readers = 0;
  #whenFree: (() => void)[] = [];
  #making: Promise<void> | null = null;
  #isTrusted = false;
  #pauseMs = pauseMsMin;
  /** The guard refuses another pause before. */
  #pauseAgainMs = Number.NEGATIVE_INFINITY;
  #stop = new AbortController();

  constructor(options: StagingOptions) {
    this.#options = options;
  }

  /**
   * Lends a snapshot that is newer than `have`, for as long as `use` takes. Rejects CopyError when the workload could not be
   * copied within one pause.
   */
  async lend<T>(have: number, use: (version: number) => Promise<T>): Promise<T> {
    const { signal } = this.#stop;
    for (;;) {
      if (signal.aborted)
        throw new CopyError('STORAGE_NOT_ACTIVE', 'it is not active here any more');
      while (this.#making !== null) await this.#making;
      const isFresh = this.#options.monotonicMs() - this.#takenMs < freshMs;
      if (this.#version !== null && this.#version > have && isFresh) break;
      this.#making = this.#make().finally(() => (this.#making = null));
    }
    this.#readers++;
    try {
      return await use(this.#version);
    } finally {
      this.#readers--;
      if (this.#readers === 0) for (const free of this.#whenFree.splice(0)) free();
    }
  }

  /** Call when the storage is not active here any more. */
  async drop(): Promise<void> {
    this.#stop.abort(new Error('it is not active here any more'));
    await this.#making?.catch(() => undefined);
    this.#stop = new AbortController();
    this.#version = null;
    await this.#remove();
  }

  async #make(): Promise<void> {
    const { to } = this.#options;
    while (this.#readers > 0) await new Promise<void>((resolve) => this.#whenFree.push(resolve));
    this.#version = null;
    // Left by a process before this one: perhaps in the middle of a pass.
    if (!this.#isTrusted) {
      await rm(to, { recursive: true, force: true });
      await assertRoom(dirname(to), this.#options.bytes());
    }
    await mkdir(to, { recursive: true, mode: 0o700 });
    this.#isTrusted = true;
    try {
      await withinRoom(to, this.#stop.signal, (signal) => this.#copy(signal));
    } catch (error) {
      // The workload needs the room more than half a snapshot does.
      if (error instanceof NoRoomError) await this.#remove();
      throw error;
    }
  }

  async #remove(): Promise<void> {
    this.#isTrusted = false;
    await rm(this.#options.to, { recursive: true, force: true });
  }

  async #copy(signal: AbortSignal): Promise<void> {
    const { to, monotonicMs } = this.#options;
    const openedWallMs = await this.#options.flush();
    const exit = await this.#pass(openPassMsMax, signal);
    await distrust(to, openedWallMs - stampMsMax);
    if (exit !== 0 && !isPassing(exit, true))
      throw new CopyError('STORAGE_COPY_FAILED', `rsync ended with ${exit}`);
    await sleep(Math.max(0, this.#pauseAgainMs - monotonicMs()));
    // So that little is left of it for the pause.
    await this.#options.flush();
    this.#version = await this.#copyPaused(signal);
  }

  async #copyPaused(signal: AbortSignal): Promise<number> {
    const { to, monotonicMs, pause, count, flush } = this.#options;
    const pauseMs = this.#pauseMs;
    const resume = await pause(pauseMs);
    if (resume === null) {
      // The guard of an earlier release refuses a long one.
      this.#pauseMs = pauseMsMin;
      throw new CopyError('STORAGE_COPY_FAILED', 'it could not be paused');
    }
    const pausedMs = monotonicMs();
    this.#pauseAgainMs = pausedMs + Math.max(freshMs, 2 * pauseMs);
    const pausedWallMs = Date.now();
    let version = 0;
    let isWhole = false;
    let exit = tooLateExit;
    try {
      version = await count();
      await flush();
      const leftMs = Math.max(1, Math.round(pausedMs + pauseMs - monotonicMs()));
      exit = await this.#pass(leftMs, signal);
      isWhole = exit === 0;
    } finally {
      isWhole = (await resume()) && isWhole;
    }
    // The next pause may need to be longer than this one was.
    const nextMs = 2 * (isWhole ? monotonicMs() - pausedMs : pauseMs);
    this.#pauseMs = Math.min(pauseMsMax, Math.max(pauseMsMin, Math.ceil(nextMs)));
    this.#takenMs = monotonicMs();
    if (isWhole) return version;
    await distrust(to, pausedWallMs - stampMsMax);
    const isLate = exit === 0 || exit === tooLateExit;
    if (isLate && pauseMs === pauseMsMax) this.#options.onTooSlow();
    const why = isLate ? `it could not be copied within ${pauseMs} ms` : `rsync ended with ${exit}`;
    throw new CopyError('STORAGE_COPY_FAILED', why);
  }

  /** Exit code of rsync, or `tooLateExit`. */
  async #pass(maxMs: number, signal: AbortSignal): Promise<number> {
    const { from, to } = this.#options;
    const limit = AbortSignal.any([AbortSignal.timeout(maxMs), signal]);
    const exit = await runRsync([...localOptions, `${from}/`, `${to}/`], limit);
    signal.throwIfAborted();
    return exit;
  }
}

/** Nothing of it writes any more when it resolves. */
function runRsync(args: readonly string[], signal: AbortSignal): Promise<number> {
  const child = spawn('rsync', [...args], {
    stdio: 'ignore',
    // A group of its own: it is several processes, which end together.
    detached: true,
    env: { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' },
  });
  const kill = (): void => {
    if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
  };
  if (signal.aborted) kill();
  signal.addEventListener('abort', kill, { once: true });
  return new Promise((resolve) => {
    child.on('error', () => resolve(127));
    child.on('exit', (code) => {
      signal.removeEventListener('abort', kill);
      resolve(code ?? tooLateExit);
    });
  });
}
