/** Runs the work that all storages of a host share once a second: polls, transfers and the deletion of expired snapshots. */
import type { DesiredStorage } from '../../api.ts';
import { Pruner } from './btrfs/pruner.ts';
import type { ManagedStorage } from './managed.ts';
import { ReplicationScheduler } from './replication-scheduler.ts';
import type { HostParts } from './replicator.ts';
import type { StoragePaths } from './storage-paths.ts';
import { pollIntervalMs } from './storage-status.ts';

interface RoundHost {
  readonly managed: ReadonlyMap<string, ManagedStorage>;
  desiredOf(id: string): DesiredStorage | undefined;
  hasRsync(): boolean;
  publish(): void;
  publishSoon(): void;
}

export class Rounds {
  readonly pruner: Pruner;
  readonly #parts: HostParts;
  readonly #paths: StoragePaths;
  readonly #host: RoundHost;
  readonly #scheduler: ReplicationScheduler;
  /** Storage whose poll is in progress. Each polls independently, so that a slow one delays no other. */
  readonly #polling = new Set<string>();

  constructor(parts: HostParts, paths: StoragePaths, host: RoundHost) {
    this.#parts = parts;
    this.#paths = paths;
    this.#host = host;
    this.pruner = new Pruner(parts.context.log);
    this.#scheduler = new ReplicationScheduler(parts, () => host.publishSoon());
  }

  start(): void {
    const { context, ports } = this.#parts;
    this.#scheduleRound();
    ports.onFacts(context.timers, () => this.follow());
  }

  /**
   * All hosts poll when the wall clock reaches a second. A standby then gets the snapshots of all primaries together, and
   * they share its commits and its next status. Nothing depends on the clocks being right.
   */
  #scheduleRound(): void {
    const { clock, timers } = this.#parts.context;
    const nowMs = clock.wallMs();
    timers.after((Math.round(nowMs / pollIntervalMs) + 1) * pollIntervalMs - nowMs, () => {
      this.#scheduleRound();
      timers.once(() => this.#round());
    });
  }

  /** Waits for nothing, so that other hosts learn about a slow scan while it runs. */
  #round(): void {
    this.pruner.start(this.#host.managed.values());
    this.#host.publish();
    for (const [id, managed] of this.#host.managed)
      this.#parts.context.timers.once(() => this.#poll(id, managed));
    this.follow();
    this.#scheduler.verifyNext([...this.#host.managed.values()]);
  }

  /** Starts the transfers of the standbys that are behind. */
  follow(): void {
    for (const [id, managed] of this.#host.managed)
      if (this.#isUsable(id) && (managed.method !== 'rsync' || this.#host.hasRsync()))
        this.#scheduler.follow(id, managed, this.#host.desiredOf(id)?.active?.host);
  }

  async #poll(id: string, managed: ManagedStorage): Promise<void> {
    if (this.#polling.has(id)) return;
    this.#polling.add(id);
    let mayHaveChanged = true;
    try {
      // The files at an unusable path are not the storage's data, so do not scan them.
      if (!this.#isUsable(id)) await managed.checkForLoss();
      else {
        mayHaveChanged = await managed.look();
        if (mayHaveChanged) await this.#paths.lookAt(id, managed.hasCopy);
      }
    } catch (error) {
      this.#parts.context.log.warn('storage.look-failed', { storage: id, reason: String(error) });
    }
    this.#polling.delete(id);
    // The next regular publication is soon enough for a standby, whose transfers are published when they end.
    if (managed.desired.epoch === null) return;
    managed.confirmCopies();
    if (mayHaveChanged) this.#host.publishSoon();
  }

  #isUsable(id: string): boolean {
    const desired = this.#host.desiredOf(id);
    return desired === undefined || this.#paths.problemOf(desired) === null;
  }
}
