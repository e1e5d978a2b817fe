/** Replication with rsync on the primary: scans the files for changes, and lets standbys copy them. */
import { join } from 'node:path';
import { reasonOf } from '../../../shared/reason.ts';
import { formatBytes } from '../../../shared/sizes.ts';
import { CopyError, copyFailed } from '../copy-error.ts';
import { NoRoomError } from '../disk-space.ts';
import type { Layout } from '../layout.ts';
import { DirectoryIdentity } from '../directory-identity.ts';
import type { IncomingRequest, StorageParts } from '../replicator.ts';
import type { StorageStatus } from '../storage-status.ts';
import { jsonPart } from '../wire.ts';
import { serve } from './copy.ts';
import { Flush } from './flush.ts';
import { scanAtRest, scanFlushed, scanTree, type Scan } from './scan.ts';
import { StagingCopy } from './staging.ts';

/** The size limit for constantly changing files, because each is copied in full while the services are paused. */
const busyBytesMax = 1_000_000_000;
/** On a slow disk the limit is lowered, but not below this. */
const busyBytesMin = 64_000_000;

export class RsyncPrimary {
  readonly staging: StagingCopy;
  readonly identity: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #layout: Layout;
  readonly #status: StorageStatus;
  readonly #flush: Flush;
  #busy: Scan['busy'] = { bytes: 0, largest: '', largestBytes: 0 };
  #busyBytesMax = busyBytesMax;

  constructor(parts: StorageParts) {
    const { layout, status } = parts;
    this.#parts = parts;
    this.#layout = layout;
    this.#status = status;
    this.#flush = new Flush(layout.path);
    this.identity = new DirectoryIdentity(parts, layout.path);
    this.staging = new StagingCopy({
      ...parts,
      flush: () => this.#flushed(),
      count: async () => {
        await this.identity.look();
        return await this.#count('');
      },
      onTooSlow: () => (this.#busyBytesMax = Math.max(busyBytesMin, this.#busy.bytes / 2)),
    });
  }

  /**
   * Scans the storage for changes and assigns a new version number if there are any. If a file changed just now, it
   * could change again without a new timestamp, so the next scan assigns another version in any case.
   */
  async look(
    scan: typeof scanAtRest = (root) => scanTree(root),
  ): Promise<Pick<Scan, 'fingerprint' | 'isSettled'> & { version: number }> {
    // Only the primary may assign version numbers. Otherwise an old replica would look like a new one.
    if (this.#status.state.role !== 'active')
      throw new CopyError('STORAGE_NOT_ACTIVE', 'the host is no longer the primary');
    const { clock, timers } = this.#parts.context;
    const beganMs = clock.monotonicMs();
    await this.identity.look();
    const { fingerprint, isSettled, bytes, busy } = await scan(this.#layout.path, timers);
    this.#busy = busy;
    this.#status.bytes = bytes;
    this.#status.isLost = false;
    if (
      fingerprint !== this.#status.state.fingerprint ||
      this.#status.state.version < this.#status.heardVersion
    )
      await this.#count(isSettled ? fingerprint : '');
    this.#status.lookedMs = beganMs;
    return { fingerprint, isSettled, version: this.#status.state.version };
  }

  async #count(fingerprint: string): Promise<number> {
    const { version } = this.#status.counted(fingerprint);
    await this.#layout.write(this.#status.state);
    return version;
  }

  async serve({ request, stream, messages }: IncomingRequest): Promise<void> {
    if (!request.isLast) this.#assertSmallEnough();
    if (!request.isSnapshot) return await this.#serveOpen({ request, stream, messages });
    const send = async (directory: string, version: number): ReturnType<typeof serve> => {
      await this.identity.look();
      this.#status.assertServable(request, version);
      await stream.send(jsonPart({ isOk: true, wallMs: Date.now() }));
      return await serve(request, directory, stream, messages);
    };
    try {
      await this.staging.lend(request.have, async (version) => {
        await stream.send(jsonPart({ ...(await send(this.#layout.snapshot, version)), version }));
      });
    } catch (error) {
      if (!(error instanceof NoRoomError)) throw error;
      const version = await this.staging.sendPaused(
        async (paused) => (await send(this.#layout.path, paused)).exit,
      );
      await stream.send(jsonPart({ exit: 0, version, why: '' }));
    }
  }

  #assertSmallEnough(): void {
    const { bytes, largest, largestBytes } = this.#busy;
    if (bytes <= this.#busyBytesMax) return;
    const file = `${join(this.#layout.path, largest)} (${formatBytes(largestBytes)})`;
    throw copyFailed(
      `${file} keeps changing, and rsync can replicate at most ${formatBytes(this.#busyBytesMax)} of such files; run \`trellis storage convert ${this.#status.desired.name}\``,
    );
  }

  async #serveOpen({ request, stream, messages }: Omit<IncomingRequest, 'from'>): Promise<void> {
    let wallMs: number | null = null;
    const scan: typeof scanAtRest = async (root, timers) => {
      const found = await scanFlushed(root, timers, () => this.#flushed());
      wallMs = found.flushedMs;
      return found;
    };
    // The final transfer needs no flush: the services have stopped, and a process that maps a file again also updates
    // its timestamp again.
    const before = await this.#parts.alone(() => {
      // Skip the scan if the standby has given up, so that it does not delay the others.
      stream.ended.throwIfAborted();
      return this.look(request.isLast ? scanAtRest : scan);
    });
    wallMs ??= Date.now();
    this.#status.assertServable(request, before.version);
    await stream.send(jsonPart({ isOk: true, wallMs }));
    const { exit, why } = await serve(request, this.#layout.path, stream, messages);
    const after = before.isSettled ? await scanTree(this.#layout.path) : null;
    const isOneMoment = after?.fingerprint === before.fingerprint;
    await stream.send(jsonPart({ exit, version: isOneMoment ? before.version : null, why }));
  }

  async #flushed(): Promise<number> {
    try {
      return await this.#flush.run();
    } catch (error) {
      throw copyFailed(`cannot flush the storage to disk: ${reasonOf(error)}`);
    }
  }
}
