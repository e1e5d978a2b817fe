/**
 * Replication with rsync on a standby: copies into a directory next to the last replica, and replaces the replica once
 * the copy is complete.
 */
import { mkdir, readdir } from 'node:fs/promises';
import { syncFileSystem } from '../btrfs/commands.ts';
import { copyFailed } from '../copy-error.ts';
import type { Layout } from '../layout.ts';
import type { StorageParts } from '../replicator.ts';
import { assertFreeSpace, NoRoomError, whileSpaceLasts } from '../disk-space.ts';
import type { Active, StorageStatus } from '../storage-status.ts';
import { type CopyRequest, withTimeouts } from '../wire.ts';
import { pull } from './copy.ts';
import { invalidateRecentFiles, scanTree } from './scan.ts';
import { freshMs, stampMsMax } from './staging.ts';

/**
 * How many times rsync tries to copy the live data before the standby asks the primary to pause its services and make a
 * consistent copy.
 */
const openPassesMax = 2;
/**
 * If the data changed during every rsync pass, the standby asks for consistent copies (which pause the services) for
 * this long before it tries the live data again.
 */
const restlessMs = 30_000;

export class RsyncStandby {
  readonly #parts: StorageParts;
  readonly #layout: Layout;
  readonly #status: StorageStatus;
  /**
   * Until this time, the standby asks for a consistent copy right away, because the live data changed during every
   * rsync pass.
   */
  #restlessUntilMs = Number.NEGATIVE_INFINITY;
  /** True after a transfer ran out of disk space. The next one only starts when there is enough for all of it. */
  #wasDiskFull = false;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.#layout = parts.layout;
    this.#status = parts.status;
  }

  async pull(active: Active, isLast: boolean, stop: AbortSignal): Promise<void> {
    try {
      await mkdir(this.#layout.next, { recursive: true, mode: 0o700 });
      await this.#checkFreeSpace();
      const { timers } = this.#parts.context;
      const { version, atMs } = await whileSpaceLasts(timers, this.#layout.next, stop, (signal) =>
        this.#passes(active, isLast, signal),
      );
      this.#wasDiskFull = false;
      await syncFileSystem(this.#layout.next);
      const copy = { epoch: active.epoch, version, past: this.#status.pastOf(active.epoch) };
      this.#status.state = await this.#layout.adoptNext(this.#status.state, copy);
      this.#status.bytes = (await scanTree(this.#layout.copy)).bytes;
      this.#status.copied(copy, atMs);
    } catch (error) {
      if (error instanceof NoRoomError) {
        this.#wasDiskFull = true;
        // A partial transfer is useless on a full disk.
        await this.#layout.dropNext();
      }
      throw error;
    }
  }

  /**
   * Runs rsync until it gets a consistent copy. Resolves to the copy's version, and the last time at which that version
   * was definitely the newest.
   */
  async #passes(
    active: Active,
    isLast: boolean,
    signal: AbortSignal,
  ): Promise<{ readonly version: number; readonly atMs: number }> {
    for (let pass = 0; ; pass++) {
      const isRestless = pass >= openPassesMax || this.#nowMs() < this.#restlessUntilMs;
      const isSnapshot = !isLast && isRestless;
      const beganMs = this.#nowMs();
      const version = await this.#pullOnce(active, { isSnapshot, isLast }, signal).catch(
        (error: unknown) => {
          // Services that are stopping cannot be paused, so start the next attempt without a pause.
          this.#restlessUntilMs = Number.NEGATIVE_INFINITY;
          throw error;
        },
      );
      if (isSnapshot && pass > 0) this.#restlessUntilMs = this.#nowMs() + restlessMs;
      // The primary may reuse a consistent copy that it made shortly before the request, so allow for its age. The
      // final transfer of a move is always current, because the services have stopped.
      if (version !== null)
        return {
          version,
          atMs: isLast ? this.#nowMs() : beganMs - (isSnapshot ? freshMs : 0),
        };
      if (isSnapshot || pass > openPassesMax)
        throw copyFailed('the data changed during every copy attempt');
    }
  }

  /**
   * Checks free space before a first transfer or after a full disk. Other transfers hard-link unchanged files, which
   * take no space.
   */
  async #checkFreeSpace(): Promise<void> {
    const basis = await this.#layout.basis(this.#status.state);
    const isBegun = (await readdir(this.#layout.next)).length > 0;
    if (this.#wasDiskFull || !(isBegun || basis?.isProven === true))
      await assertFreeSpace(this.#layout.next, this.#status.newestBytes);
  }

  /**
   * Runs rsync once and returns the version that is now in the `next` directory. Returns null if the data changed
   * meanwhile, so that the copy only serves as the base for the next run.
   */
  async #pullOnce(
    active: Active,
    kind: Pick<CopyRequest, 'isSnapshot' | 'isLast'>,
    signal: AbortSignal,
  ): Promise<number | null> {
    const { context, ports, relay } = this.#parts;
    const { role, epoch, version } = this.#status.state;
    const have = role === 'copy' && epoch === active.epoch ? version : 0;
    let beganWallMs: number | null = null;
    let copied: number | null = null;
    try {
      const end = await pull({
        relay,
        to: this.#layout.next,
        basis: await this.#layout.basis(this.#status.state),
        open: async () => withTimeouts(context.timers, await ports.open(active.host, signal)),
        request: { id: this.#status.desired.id, epoch: active.epoch, ...kind, have },
        onBegin: (wallMs) => (beganWallMs = wallMs),
        signal,
      });
      this.#layout.passed();
      copied = end.version;
      return copied;
    } finally {
      // Nothing was copied if the primary never responded.
      if (copied === null && beganWallMs !== null)
        await invalidateRecentFiles(this.#layout.next, beganWallMs - stampMsMax);
    }
  }

  #nowMs(): number {
    return this.#parts.context.clock.monotonicMs();
  }
}
