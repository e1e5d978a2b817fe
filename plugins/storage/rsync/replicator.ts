/**
 * Replicates a plain directory with rsync. This is the fallback for hosts without btrfs, and the method for storage
 * that predates snapshots.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { reasonOf } from '../../shared/reason.ts';
import type { DirectoryIdentity } from '../directory-identity.ts';
import type { IncomingRequest, Replicator, StorageParts } from '../replicator.ts';
import { intervalMsOf, type Active } from '../storage-status.ts';
import { RsyncPrimary } from './primary.ts';
import { scanAtRest } from './scan.ts';
import { RsyncStandby } from './standby.ts';

/**
 * The longest delay between scans. Large trees are scanned less often, but not so rarely that their replicas count as
 * stale.
 */
const scanPauseMsMax = 4_000;

export class RsyncReplicator implements Replicator {
  readonly method = 'rsync';
  readonly isWaiting = false;
  readonly #parts: StorageParts;
  readonly #primary: RsyncPrimary;
  readonly #standby: RsyncStandby;
  #scanAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: StorageParts) {
    this.#parts = parts;
    this.#primary = new RsyncPrimary(parts);
    this.#standby = new RsyncStandby(parts);
  }

  get recognition(): DirectoryIdentity {
    return this.#primary.recognition;
  }

  async promote(epoch: number): Promise<void> {
    const { standing, layout } = this.#parts;
    standing.state = await layout.promote(standing.state, epoch);
  }

  async poll(): Promise<void> {
    const { context, standing } = this.#parts;
    const startedMs = context.clock.monotonicMs();
    if (startedMs < this.#scanAtMs) return;
    await this.#primary.look();
    const endedMs = context.clock.monotonicMs();
    this.#scanAtMs = Math.max(
      endedMs + Math.min(scanPauseMsMax, (endedMs - startedMs) * 4),
      startedMs + intervalMsOf(standing.desired) - 1_000,
    );
  }

  serve(incoming: IncomingRequest): Promise<void> {
    return this.#primary.serve(incoming);
  }

  async restore(aside: string): Promise<void> {
    const { standing, layout } = this.#parts;
    await this.#primary.staging.drop();
    const roots = await layout.restore(aside);
    // The replicas have the data that was just quarantined, so make the next scan count a new version.
    standing.state = { ...standing.state, roots, fingerprint: '' };
    await layout.write(standing.state);
  }

  async demote(epoch: number): Promise<boolean> {
    const { standing, layout } = this.#parts;
    await this.#primary.staging.drop();
    // Count the writes since the last scan too. No data is lost only if the new primary started with them.
    const isSame = !(await this.recognition.isAnother());
    if (isSame) await this.#primary.look(scanAtRest);
    const isTakenOver = isSame && standing.isTakenOver(epoch);
    standing.state = await layout.leave(standing.state);
    standing.state = await layout.demote(standing.state, isTakenOver);
    if (isTakenOver) void this.#writeBack(standing.state.epoch);
    return isTakenOver;
  }

  pull(active: Active, isLast: boolean, signal: AbortSignal): Promise<void> {
    return this.#standby.pull(active, isLast, signal);
  }

  async setReplicaAside(name: string): Promise<void> {
    const { standing, layout } = this.#parts;
    standing.state = await layout.giveUpCopy(standing.state, name);
  }

  stop(): Promise<void> {
    return this.#primary.staging.drop();
  }

  /** Flushes a demoted primary's replica to disk in the background, since there may be a lot to write. */
  async #writeBack(epoch: number): Promise<void> {
    const { standing, layout, context, alone, stopped } = this.#parts;
    try {
      await promisify(execFile)('sync', ['-f', layout.copy]);
      await alone(async () => {
        const { role, epoch: now } = standing.state;
        // Another replica may have replaced it by now.
        if (stopped.aborted || role !== 'copy' || now !== epoch) return;
        standing.state = await layout.writtenBack(standing.state);
      });
    } catch (error) {
      const [storage, reason] = [standing.desired.name, reasonOf(error)];
      context.log.warn('storage.not-written-back', { storage, reason });
    }
  }
}
