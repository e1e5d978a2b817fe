/**
 * Records which containers Trellis stopped on purpose, including those killed when a lease was lost, so that their exit
 * never counts as a failure. The record is saved to disk, because a restarted daemon would otherwise find exit code 137
 * with no explanation.
 */
import type { PluginContext } from '../../api.ts';
import { WriteQueue } from '../queues.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { listOf } from '../../../crdt/shapes.ts';

interface IntendedStop {
  /** The latest time at which the container was known to be stopped. */
  readonly atMs: number;
  /** True if the container has been started since. Exits before `atMs` still count as intended, but later ones do not. */
  readonly isOver: boolean;
}

const stopsState = defineState({
  name: 'own-ends.json',
  shape: z.object({ v: formatVersion, containers: listOf(z.string()) }),
  empty: { v: 1, containers: [] },
  ifDamaged: 'recompute',
});

export class IntendedStops {
  readonly #file: StateFile<typeof stopsState.empty>;
  readonly #writes: WriteQueue;
  readonly #clock: PluginContext['clock'];
  /** The intended stops by container ID, with at most one entry per Trellis container. */
  readonly #ends = new Map<string, IntendedStop>();
  #isForgotten = false;

  constructor(context: Pick<PluginContext, 'clock' | 'log' | 'stateDir'>) {
    this.#file = new StateFile(stopsState, context);
    this.#writes = new WriteQueue(context.log, 'docker.own-ends-not-kept');
    this.#clock = context.clock;
    for (const id of this.#file.now.containers) this.#ends.set(id, { atMs: 0, isOver: false });
  }

  /**
   * Call this before Trellis stops a container. Its exits count as intended until its next start. Returns false if that
   * was already recorded.
   */
  add(id: string): boolean {
    const isKnown = this.isExpected(id);
    this.#ends.set(id, { atMs: this.#clock.wallMs(), isOver: false });
    if (!isKnown) this.#write();
    return !isKnown;
  }

  /** Reverts `add`, because Trellis did not stop the container after all. */
  remove(id: string): void {
    if (this.#ends.delete(id)) this.#write();
  }

  isExpected(id: string): boolean {
    return this.#ends.get(id)?.isOver === false;
  }

  has(id: string, atMs: number): boolean {
    const own = this.#ends.get(id);
    if (own === undefined || own.isOver) return own !== undefined && atMs <= own.atMs;
    this.#ends.set(id, { ...own, atMs: Math.max(own.atMs, atMs) });
    return true;
  }

  started(id: string): void {
    const own = this.#ends.get(id);
    if (own === undefined || own.isOver) return;
    this.#ends.set(id, { ...own, isOver: true });
    this.#write();
  }

  keepOnly(ids: ReadonlySet<string>): void {
    const gone = [...this.#ends.keys()].filter((id) => !ids.has(id));
    for (const id of gone) this.#ends.delete(id);
    if (gone.length > 0) this.#write();
  }

  #write(): void {
    if (this.#isForgotten) return;
    const containers = [...this.#ends.keys()].filter((id) => this.isExpected(id));
    void this.#writes.add(() => this.#file.save({ containers }));
  }

  /**
   * Stops writing the file when the host leaves the cluster. Late events about removed containers would otherwise
   * recreate it.
   */
  async forget(): Promise<void> {
    this.#isForgotten = true;
    await this.#writes.written;
  }

  /** Resolves when all queued writes have finished or failed. */
  written(): Promise<void> {
    return this.#writes.written;
  }
}
