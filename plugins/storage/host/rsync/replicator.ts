/**
 * Replicates a plain directory with rsync. This is the fallback for hosts without btrfs, and the method for storage
 * that predates snapshots.
 */
import { reasonOf } from '../../../shared/reason.ts';
import type { DirectoryIdentity } from '../directory-identity.ts';
import type { PullKind, IncomingRequest, Replicator, StorageParts } from '../replicator.ts';
import { intervalMsOf, type Active } from '../storage-status.ts';
import { RsyncPrimary } from './primary.ts';
import { scanAtRest } from './scan.ts';
import { RsyncStandby } from './standby.ts';
import { noTimeoutMs, syncFileSystem } from '../btrfs/commands.ts';

/**
 * The longest delay between scans. Large trees are scanned less often, but not so rarely that their replicas count as
 * stale.
 */
const scanPauseMsMax = 4_000;

export class RsyncReplicator implements Replicator {
  readonly method = 'rsync';
  readonly isWaiting = false;
  readonly identity: DirectoryIdentity;
  readonly #parts: StorageParts;
  readonly #primary: RsyncPrimary;
  readonly #standby: RsyncStandby;
  #scanAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.#primary = new RsyncPrimary(parts);
    this.identity = this.#primary.identity;
    this.#standby = new RsyncStandby(parts);
  }

  async promote(epoch: number): Promise<void> {
    const { status, layout } = this.#parts;
    status.state = await layout.promote(status.state, epoch);
  }

  async poll(isFinal = false): Promise<void> {
    if (isFinal) return void (await this.#primary.look(scanAtRest));
    const { context, status } = this.#parts;
    const startedMs = context.clock.monotonicMs();
    if (startedMs < this.#scanAtMs) return;
    await this.#primary.look();
    const endedMs = context.clock.monotonicMs();
    this.#scanAtMs = Math.max(
      endedMs + Math.min(scanPauseMsMax, (endedMs - startedMs) * 4),
      startedMs + intervalMsOf(status.desired) - 1_000,
    );
  }

  serve(incoming: IncomingRequest): Promise<void> {
    return this.#primary.serve(incoming);
  }

  /** On the primary: updates the staging copy, which pauses the services briefly, and keeps it unchanged during `work`. */
  withStagingCopy<T>(work: () => Promise<T>): Promise<T> {
    return this.#primary.staging.lend(this.#parts.status.state.version, work);
  }

  async restore(quarantined: string): Promise<void> {
    const { status, layout } = this.#parts;
    await this.#primary.staging.drop();
    const roots = await layout.restore(quarantined);
    // Clear the fingerprint, so that the next scan assigns a new version and the replicas receive the restored data.
    status.state = { ...status.state, roots, fingerprint: '' };
    await layout.write(status.state);
  }

  async demote(epoch: number): Promise<boolean> {
    const { status, layout } = this.#parts;
    await this.#primary.staging.drop();
    // Scan once more to include the latest writes. The local data can only become a replica if the new primary has
    // those too.
    const isSame = !(await this.identity.isAnother());
    if (isSame) await this.#primary.look(scanAtRest);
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
    return this.#primary.staging.drop();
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
      const [storage, reason] = [status.desired.name, reasonOf(error)];
      context.log.warn('storage.not-written-back', { storage, reason });
    }
  }
}
