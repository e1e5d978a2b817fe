/** Lets the snapshots that a standby receives together share one flush of their file system. */
import type { Timers } from '../../../timers.ts';
import { syncFileSystem } from './commands.ts';

/** The longest time for which a finished transfer waits for the others. */
const gatherMs = 50;

interface Batch {
  receiving: number;
  readonly isComplete: PromiseWithResolvers<void>;
  flushed?: Promise<void>;
}

export class Flushes {
  readonly #timers: Timers;
  /** The batch that new transfers join, by file system. */
  readonly #open = new Map<string, Batch>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Runs `receive`, and resolves once what it has written to `fileSystem` is on disk. */
  async after(fileSystem: string, receive: () => Promise<void>): Promise<void> {
    const batch = this.#open.get(fileSystem) ?? this.#begin(fileSystem);
    batch.receiving++;
    try {
      await receive();
    } finally {
      if (--batch.receiving === 0) batch.isComplete.resolve();
    }
    // A flush that has already started may lack the last writes.
    const joined = this.#open.get(fileSystem) ?? this.#begin(fileSystem);
    await (joined.flushed ??= this.#flush(fileSystem, joined));
  }

  #begin(fileSystem: string): Batch {
    const batch = { receiving: 0, isComplete: Promise.withResolvers<void>() };
    this.#open.set(fileSystem, batch);
    return batch;
  }

  async #flush(fileSystem: string, { receiving, isComplete }: Batch): Promise<void> {
    if (receiving > 0) await this.#timers.within(gatherMs, isComplete.promise, () => null);
    this.#open.delete(fileSystem);
    await syncFileSystem(fileSystem);
  }
}
