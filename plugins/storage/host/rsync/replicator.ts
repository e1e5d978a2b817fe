/**
 * Replicates a plain directory with rsync. This is the fallback for hosts without btrfs, and the method for storage
 * that predates snapshots.
 */
import { join } from 'node:path';
import { formatBytes } from '../../../../daemon/base/sizes.ts';
import { copyFailed, notActive } from '../copy-error.ts';
import { NoRoomError } from '../disk-space.ts';
import { DirectoryIdentity } from '../directory-identity.ts';
import type { IncomingRequest, StorageParts, PullKind, Replicator } from '../replicator.ts';
import { intervalMsOf, type Active } from '../storage-status.ts';
import { jsonPart } from '../wire.ts';
import { serve } from './copy.ts';
import { Flush } from './flush.ts';
import { scanAtRest, scanFlushed, scanTree, type Scan } from './scan.ts';
import { StagingCopy } from './staging.ts';
import { RsyncStandby } from './standby.ts';
import { noTimeoutMs, syncFileSystem } from '../btrfs/commands.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';

/**
 * The longest delay between scans. Large trees are scanned less often, but not so rarely that their replicas count as
 * stale.
 */
const scanPauseMsMax = 4_000;
/** The size limit for constantly changing files, because each is copied in full while the services are paused. */
const busyBytesMax = 1_000_000_000;
/** On a slow disk the limit is lowered, but not below this. */
const busyBytesMin = 64_000_000;

export class RsyncReplicator implements Replicator {
  readonly method = 'rsync';
  readonly isWaiting = false;
  readonly identity: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #staging: StagingCopy;
  readonly #flush: Flush;
  readonly #standby: RsyncStandby;
  #busy: Scan['busy'] = { bytes: 0, largest: '', largestBytes: 0 };
  #busyBytesMax = busyBytesMax;
  #scanAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.#flush = new Flush(parts.layout.path);
    this.identity = new DirectoryIdentity(parts, parts.layout.path);
    this.#staging = new StagingCopy({
      ...parts,
      flush: () => this.#flushed(),
      count: async () => {
        await this.identity.verify();
        return await this.#count('');
      },
      onTooSlow: () => (this.#busyBytesMax = Math.max(busyBytesMin, this.#busy.bytes / 2)),
    });
    this.#standby = new RsyncStandby(parts);
  }

  async promote(epoch: number): Promise<void> {
    const { status, layout } = this.#parts;
    status.state = await layout.promote(status.state, epoch);
  }

  async poll(isFinal = false): Promise<void> {
    if (isFinal) {
      await this.#look(scanAtRest);
      return;
    }
    const { context, status } = this.#parts;
    const startedMs = context.clock.monotonicMs();
    if (startedMs < this.#scanAtMs) return;
    await this.#look();
    const endedMs = context.clock.monotonicMs();
    this.#scanAtMs = Math.max(
      endedMs + Math.min(scanPauseMsMax, (endedMs - startedMs) * 4),
      startedMs + intervalMsOf(status.desired) - 1_000,
    );
  }

  /**
   * Scans the storage for changes and assigns a new version number if there are any. If a file changed just now, it
   * could change again without a new timestamp, so the next scan assigns another version in any case.
   */
  async #look(
    scan: typeof scanAtRest = (root) => scanTree(root),
  ): Promise<Pick<Scan, 'fingerprint' | 'isSettled'> & { version: number }> {
    const { status, layout, context } = this.#parts;
    // Only the primary may assign version numbers. Otherwise an old replica would look like a new one.
    if (status.state.role !== 'active') throw notActive('the host is no longer the primary');
    const { clock, timers } = context;
    const beganMs = clock.monotonicMs();
    await this.identity.verify();
    const { fingerprint, isSettled, bytes, busy } = await scan(layout.path, timers);
    this.#busy = busy;
    status.bytes = bytes;
    status.isLost = false;
    if (fingerprint !== status.state.fingerprint || status.state.version < status.heardVersion)
      await this.#count(isSettled ? fingerprint : '');
    status.lookedMs = beganMs;
    return { fingerprint, isSettled, version: status.state.version };
  }

  async #count(fingerprint: string): Promise<number> {
    const { version } = this.#parts.status.counted(fingerprint);
    await this.#parts.layout.write(this.#parts.status.state);
    return version;
  }

  async serve({ request, stream, messages }: IncomingRequest): Promise<void> {
    if (!request.isLast) this.#assertSmallEnough();
    if (!request.isSnapshot) return await this.#serveOpen({ request, stream, messages });
    const send = async (directory: string, version: number): ReturnType<typeof serve> => {
      await this.identity.verify();
      this.#parts.status.assertServable(request, version);
      await stream.send(jsonPart({ isOk: true, wallMs: Date.now() }));
      return await serve(request, directory, stream, messages);
    };
    try {
      await this.#staging.lend(request.have, async (version) => {
        await stream.send(
          jsonPart({ ...(await send(this.#parts.layout.snapshot, version)), version }),
        );
      });
    } catch (error) {
      if (!(error instanceof NoRoomError)) throw error;
      const version = await this.#staging.sendPaused(
        async (paused) => (await send(this.#parts.layout.path, paused)).exit,
      );
      await stream.send(jsonPart({ exit: 0, version, why: '' }));
    }
  }

  #assertSmallEnough(): void {
    const { bytes, largest, largestBytes } = this.#busy;
    if (bytes <= this.#busyBytesMax) return;
    const file = `${join(this.#parts.layout.path, largest)} (${formatBytes(largestBytes)})`;
    throw copyFailed(
      `${file} keeps changing, and rsync can replicate at most ${formatBytes(this.#busyBytesMax)} of such files; run \`trellis storage convert ${this.#parts.status.desired.name}\``,
    );
  }

  async #serveOpen({ request, stream, messages }: Omit<IncomingRequest, 'from'>): Promise<void> {
    const { status, layout, alone } = this.#parts;
    let wallMs: number | null = null;
    const scan: typeof scanAtRest = async (root, timers) => {
      const found = await scanFlushed(root, timers, () => this.#flushed());
      wallMs = found.flushedMs;
      return found;
    };
    // The final transfer needs no flush: the services have stopped, and a process that maps a file again also updates
    // its timestamp again.
    const before = await alone(() => {
      // Skip the scan if the standby has given up, so that it does not delay the others.
      stream.ended.throwIfAborted();
      return this.#look(request.isLast ? scanAtRest : scan);
    });
    wallMs ??= Date.now();
    status.assertServable(request, before.version);
    await stream.send(jsonPart({ isOk: true, wallMs }));
    const { exit, why } = await serve(request, layout.path, stream, messages);
    const after = before.isSettled ? await scanTree(layout.path) : null;
    const isOneMoment = after?.fingerprint === before.fingerprint;
    await stream.send(jsonPart({ exit, version: isOneMoment ? before.version : null, why }));
  }

  #flushed(): Promise<number> {
    return this.#flush.run().catch((error: unknown) => {
      throw copyFailed(`cannot flush the storage to disk: ${reasonOf(error)}`);
    });
  }

  /** On the primary: updates the staging copy, which pauses the services briefly, and keeps it unchanged during `work`. */
  withStagingCopy<T>(work: () => Promise<T>): Promise<T> {
    return this.#staging.lend(this.#parts.status.state.version, work);
  }

  async restore(quarantined: string): Promise<void> {
    const { status, layout } = this.#parts;
    await this.#staging.drop();
    const roots = await layout.restore(quarantined);
    // Clear the fingerprint, so that the next scan assigns a new version and the replicas receive the restored data.
    status.state = { ...status.state, roots, fingerprint: '' };
    await layout.write(status.state);
  }

  async demote(epoch: number): Promise<boolean> {
    const { status, layout } = this.#parts;
    await this.#staging.drop();
    // Scan once more to include the latest writes. The local data can only become a replica if the new primary has
    // those too.
    const isSame = !(await this.identity.isReplaced());
    if (isSame) await this.#look(scanAtRest);
    const isTakenOver = isSame && status.isTakenOver(epoch);
    status.state = await layout.leave(status.state);
    status.state = await layout.demote(status.state, isTakenOver);
    if (isTakenOver) void this.#writeBack(status.state.epoch);
    return isTakenOver;
  }

  pull(active: Active, kind: PullKind, signal: AbortSignal): Promise<void> {
    return this.#standby.pull(active, kind === 'final', signal);
  }

  async setReplicaAside(name: string): Promise<void> {
    const { status, layout } = this.#parts;
    status.state = await layout.giveUpCopy(status.state, name);
  }

  stop(): Promise<void> {
    return this.#staging.drop();
  }

  /** Flushes a demoted primary's replica to disk in the background, since there may be a lot to write. */
  async #writeBack(epoch: number): Promise<void> {
    const { status, layout, context, alone, stopped } = this.#parts;
    try {
      await syncFileSystem(layout.copy, noTimeoutMs);
      await alone(async () => {
        const { role, epoch: now } = status.state;
        // Do nothing if a newer replica has replaced the flushed one in the meantime.
        if (stopped.aborted || role !== 'copy' || now !== epoch) return;
        status.state = await layout.writtenBack(status.state);
      });
    } catch (error) {
      const storage = status.desired.name;
      const reason = reasonOf(error);
      context.log.warn('storage.not-written-back', { storage, reason });
    }
  }
}
