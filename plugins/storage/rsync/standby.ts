/** Replication by rsync on a standby: copies into a directory beside the last replica, which a complete copy then replaces. */
import { mkdir, readdir } from 'node:fs/promises';
import { syncFileSystem } from '../btrfs/commands.ts';
import { CopyError } from '../copy-error.ts';
import type { Layout } from '../layout.ts';
import type { StorageParts } from '../replicator.ts';
import { assertRoom, NoRoomError, withinRoom } from '../room.ts';
import type { Active, Standing } from '../standing.ts';
import type { CopyRequest } from '../wire.ts';
import { pull } from './copy.ts';
import { distrust, scanTree } from './scan.ts';
import { freshMs } from './staging.ts';

/** Passes while the workload runs, before a snapshot is asked for. */
const openPassesMax = 2;
/** Storage that was written to during every copy is tried without a snapshot again after this. */
const restlessMs = 30_000;

/** By so much the other side's stamps may be older than the copy of what they are on. */
const stampMsMax = 1_000;

export class RsyncStandby {
  readonly #parts: StorageParts;
  readonly #layout: Layout;
  readonly #standing: Standing;
  /** Until then a snapshot is asked for at once, because the storage was written to during every copy. */
  #restlessUntilMs = Number.NEGATIVE_INFINITY;
  /** A copy met a full disk: the next one begins when there is room for all of it. */
  #isTight = false;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.#layout = parts.layout;
    this.#standing = parts.standing;
  }

  async pull(active: Active, isLast: boolean, stop: AbortSignal): Promise<void> {
    try {
      await mkdir(this.#layout.next, { recursive: true, mode: 0o700 });
      await this.#assertRoom();
      const { version, atMs } = await withinRoom(this.#layout.next, stop, (signal) =>
        this.#passes(active, isLast, signal),
      );
      this.#isTight = false;
      await this.#finish(active.epoch, version);
      this.#standing.copied({ epoch: active.epoch, version }, atMs);
    } catch (error) {
      if (error instanceof NoRoomError) await this.#giveRoom();
      throw error;
    }
  }

  /** Resolves to the version that `next` is of then, and when that was the newest for certain. */
  async #passes(
    active: Active,
    isLast: boolean,
    signal: AbortSignal,
  ): Promise<{ readonly version: number; readonly atMs: number }> {
    for (let pass = 0; ; pass++) {
      const isRestless = pass >= openPassesMax || this.#nowMs() < this.#restlessUntilMs;
      const isSnapshot = !isLast && isRestless;
      const beganMs = this.#nowMs();
      const version = await this.#pullOnce(active, { isSnapshot, isLast }, signal);
      if (isSnapshot && pass > 0) this.#restlessUntilMs = this.#nowMs() + restlessMs;
      // A snapshot may be of a moment before it was asked for. Nothing is written after the last copy of a workload that has ended.
      if (version !== null)
        return {
          version,
          atMs: isLast ? this.#nowMs() : beganMs - (isSnapshot ? freshMs : 0),
        };
      if (isSnapshot || pass > openPassesMax)
        throw new CopyError('STORAGE_COPY_FAILED', 'it was written to during every copy');
    }
  }

  /** Files linked from the last copy take no room, so that only a first copy, or one that met a full disk, is refused before. */
  async #assertRoom(): Promise<void> {
    const basis = await this.#layout.basis(this.#standing.state);
    const isBegun = (await readdir(this.#layout.next)).length > 0;
    if (this.#isTight || !(isBegun || basis?.isProven === true))
      await assertRoom(this.#layout.next, this.#standing.newestBytes);
  }

  /** Half a copy is of use to nobody on a disk that is full. */
  async #giveRoom(): Promise<void> {
    this.#isTight = true;
    await this.#layout.dropNext();
  }

  /** The version that `next` is of; null: of no single moment, which is the start of the next try and counts as none. */
  async #pullOnce(
    active: Active,
    kind: Pick<CopyRequest, 'isSnapshot' | 'isLast'>,
    signal: AbortSignal,
  ): Promise<number | null> {
    const { role, epoch, version } = this.#standing.state;
    const have = role === 'copy' && epoch === active.epoch ? version : 0;
    let beganWallMs: number | null = null;
    let copied: number | null = null;
    try {
      const end = await pull({
        relay: this.#parts.relay,
        to: this.#layout.next,
        basis: await this.#layout.basis(this.#standing.state),
        open: () => this.#parts.ports.open(active.host, signal),
        request: { id: this.#standing.desired.id, epoch: active.epoch, ...kind, have },
        onBegin: (wallMs) => (beganWallMs = wallMs),
        signal,
      });
      this.#layout.passed();
      copied = end.version;
      return copied;
    } finally {
      // Before the answer nothing was copied.
      if (copied === null && beganWallMs !== null)
        await distrust(this.#layout.next, beganWallMs - stampMsMax);
    }
  }

  async #finish(epoch: number, version: number): Promise<void> {
    await syncFileSystem(this.#layout.next);
    const past = this.#standing.pastOf(epoch);
    this.#standing.state = await this.#layout.adoptNext(this.#standing.state, {
      epoch,
      version,
      past,
    });
    const { bytes } = await scanTree(this.#layout.copy);
    this.#standing.bytes = bytes;
  }

  #nowMs(): number {
    return this.#parts.context.clock.monotonicMs();
  }
}
