/**
 * Deletes the expired snapshots of all storages with one command. Waiting for more of them would cost disk writes,
 * because the records of snapshots that were taken together share tree nodes.
 */
import type { PluginContext } from '../../../api.ts';
import type { SnapshotReplicator } from './replicator.ts';
import { deleteSnapshots } from './subvolumes.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';

export class Pruner {
  /** Resolves when the running deletion has ended. */
  done: Promise<void> = Promise.resolve();
  readonly #log: PluginContext['log'];
  #isRunning = false;

  constructor(log: PluginContext['log']) {
    this.#log = log;
  }

  start(storages: Iterable<{ readonly snapshots: SnapshotReplicator | undefined }>): void {
    if (this.#isRunning) return;
    const expired = [...storages].flatMap(({ snapshots }) => snapshots?.takeExpired() ?? []);
    if (expired.length > 0) this.done = this.#delete(expired);
  }

  /** What is left after a failure is found again when the daemon restarts. */
  async #delete(directories: readonly string[]): Promise<void> {
    this.#isRunning = true;
    try {
      await deleteSnapshots(directories);
    } catch (error) {
      this.#log.warn('storage.snapshot-not-deleted', { reason: reasonOf(error) });
    }
    this.#isRunning = false;
  }
}
