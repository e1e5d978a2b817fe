/**
 * Makes a consistent local copy of storage that is constantly being written to. The copy is updated while the services
 * run, and once more while they are paused, which only covers the latest writes. All standbys replicate from it at
 * their own speed, so the services pause only once and only for a local copy.
 */
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { copyFailed, notActive } from '../copy-error.ts';
import { assertFreeSpace, NoRoomError, whileSpaceLasts } from '../disk-space.ts';
import { isRetryable, localOptions } from './copy.ts';
import { invalidateRecentFiles } from './scan.ts';
import { killedExit, missingExit, startGroup } from '../programs.ts';
import type { StorageParts } from '../replicator.ts';

/** The initial limit for pausing services. It doubles after a pause turns out to be too short, as on a busy host. */
const pauseMsMin = 500;
const pauseMsMax = 4_000;
/** How far a file's timestamp may lag behind its content. */
export const stampMsMax = 1_000;
/**
 * A consistent local copy younger than this is reused instead of pausing the services again. The guard process, which
 * pauses them, does not allow more frequent pauses.
 */
export const freshMs = 2_100;
/** The timeout for the pass while services are running. It is long because the first copy may be large. */
const openPassMsMax = 3_600_000;

export interface StagingOptions extends StorageParts {
  /** See `Flush.run`. */
  readonly flush: () => Promise<number>;
  /** Assigns a version number to the current data. Called while the services are paused. */
  readonly count: () => Promise<number>;
  /** Called when the changes could not be copied even within the longest allowed pause of the services. */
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
  /** The earliest time at which the services may be paused again. */
  #pauseAgainMs = Number.NEGATIVE_INFINITY;
  #stop = new AbortController();

  constructor(options: StagingOptions) {
    this.#options = options;
  }

  /**
   * Calls `use` with a consistent local copy of the storage that is newer than version `have`, and keeps the copy
   * unchanged until `use` finishes. Rejects with a CopyError if the data could not be copied while the services were
   * paused.
   */
  async lend<T>(have: number, use: (version: number) => Promise<T>): Promise<T> {
    const { signal } = this.#stop;
    for (;;) {
      if (signal.aborted) throw notActive('the host is no longer the primary');
      while (this.#making !== null) await this.#making;
      const isFresh = this.#options.context.clock.monotonicMs() - this.#takenMs < freshMs;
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

  /**
   * Runs `send` on the live data while the services are paused, for a disk that has no space for the staging copy.
   * `send` resolves to rsync's exit code. Resolves to the version that was sent, or rejects if the pause ended too early.
   */
  async sendPaused(send: (version: number) => Promise<number>): Promise<number> {
    // The request that started the other copy reports its failure.
    while (this.#making !== null) await Promise.allSettled([this.#making]);
    const sent = this.#whilePaused(send);
    this.#making = Promise.allSettled([sent]).then(() => void (this.#making = null));
    return await sent;
  }

  /** Deletes the staging copy. Call this when the host is no longer the primary. */
  async drop(): Promise<void> {
    this.#stop.abort(new Error('the host is no longer the primary'));
    await this.#making?.catch(() => undefined);
    this.#stop = new AbortController();
    this.#version = null;
    await this.#remove();
  }

  async #make(): Promise<void> {
    const { layout, status, context } = this.#options;
    const to = layout.snapshot;
    while (this.#readers > 0) await new Promise<void>((resolve) => this.#whenFree.push(resolve));
    this.#version = null;
    // Discard a copy left by an earlier process, which may have stopped in the middle of a pass.
    if (!this.#isTrusted) {
      await rm(to, { recursive: true, force: true });
      await assertFreeSpace(dirname(to), status.bytes);
    }
    await mkdir(to, { recursive: true, mode: 0o700 });
    this.#isTrusted = true;
    try {
      await assertFreeSpace(to, 0);
      await whileSpaceLasts(context.timers, to, this.#stop.signal, (signal) => this.#copy(signal));
    } catch (error) {
      // Free the space, which the services need more than a partial copy does.
      if (error instanceof NoRoomError) await this.#remove();
      throw error;
    }
  }

  async #remove(): Promise<void> {
    this.#isTrusted = false;
    await rm(this.#options.layout.snapshot, { recursive: true, force: true });
  }

  async #copy(signal: AbortSignal): Promise<void> {
    const to = this.#options.layout.snapshot;
    const openedWallMs = await this.#options.flush();
    const exit = await this.#pass(openPassMsMax, signal);
    await invalidateRecentFiles(to, openedWallMs - stampMsMax);
    if (exit !== 0 && !isRetryable(exit, true)) throw copyFailed(`rsync exited with code ${exit}`);
    let pausedWallMs: number | null = null;
    try {
      this.#version = await this.#whilePaused((_version, pause) => {
        pausedWallMs = pause.wallMs;
        return this.#pass(pause.leftMs, signal);
      });
    } catch (error) {
      if (pausedWallMs !== null) await invalidateRecentFiles(to, pausedWallMs - stampMsMax);
      throw error;
    }
  }

  /** Assigns a version and runs `pass`, which resolves to rsync's exit code, while the services are paused. */
  async #whilePaused(
    pass: (version: number, pause: { wallMs: number; leftMs: number }) => Promise<number>,
  ): Promise<number> {
    const { context, ports, status, count, flush } = this.#options;
    const { clock, timers } = context;
    await timers.pause(Math.max(0, this.#pauseAgainMs - clock.monotonicMs()));
    // Flush now, so that little is left to flush during the pause.
    await flush();
    const pauseMs = this.#pauseMs;
    const resume = await ports.pause(status.desired.id, pauseMs);
    if (resume === null) {
      // Request the shortest pause next time, because an older release of the process that freezes the services refuses
      // long ones.
      this.#pauseMs = pauseMsMin;
      throw copyFailed("cannot pause the storage's services for a consistent copy");
    }
    const pausedMs = clock.monotonicMs();
    this.#pauseAgainMs = pausedMs + Math.max(freshMs, 2 * pauseMs);
    const pausedWallMs = Date.now();
    let version = 0;
    let isComplete = false;
    let exit = killedExit;
    try {
      version = await count();
      await flush();
      const leftMs = Math.max(1, Math.round(pausedMs + pauseMs - clock.monotonicMs()));
      exit = await pass(version, { wallMs: pausedWallMs, leftMs });
      isComplete = exit === 0;
    } finally {
      isComplete = (await resume()) && isComplete;
    }
    // Allow twice as much time for the next pause, which may need longer than this one.
    const nextMs = 2 * (isComplete ? clock.monotonicMs() - pausedMs : pauseMs);
    this.#pauseMs = Math.min(pauseMsMax, Math.max(pauseMsMin, Math.ceil(nextMs)));
    this.#takenMs = clock.monotonicMs();
    if (isComplete) return version;
    const isLate = exit === 0 || exit === killedExit;
    if (isLate && pauseMs === pauseMsMax) this.#options.onTooSlow();
    const why = isLate
      ? `cannot copy the changes within the ${pauseMs} ms for which the services may be paused`
      : `rsync exited with code ${exit}`;
    throw copyFailed(why);
  }

  /** Runs one rsync pass and returns its exit code, or `killedExit` on a timeout. None of its processes writes afterward. */
  async #pass(maxMs: number, signal: AbortSignal): Promise<number> {
    const { layout, context } = this.#options;
    const args = [...localOptions, `${layout.path}/`, `${layout.snapshot}/`];
    const { ended, kill } = startGroup('rsync', args, 'ignore', signal);
    await context.timers.within(maxMs, ended, kill);
    const exit = await ended;
    signal.throwIfAborted();
    return exit.code ?? (exit.signal === null ? missingExit : killedExit);
  }
}
