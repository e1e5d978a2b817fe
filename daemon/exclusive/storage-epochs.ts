/**
 * Remembers, for each storage, the newest epoch in which it had a primary and the number of its newest use.
 *
 * Status facts are lost when all hosts shut down, and some time after a host disappears. An old primary that boots
 * before the newest one could then be mistaken for it. However, a lease needs a majority, and every majority includes a
 * host that saw the newest primary. So every member, regardless of its roles, stores these numbers on disk and
 * republishes them.
 */
import { join } from 'node:path';
import { storageMax } from '../../crdt/kinds/storage.ts';
import { readStorageFact, readStorageNumbers } from '../../crdt/facts/storage-fact.ts';
import type { StorageEpochsFact } from '../../crdt/facts/storage-fact.ts';
import type { NodeApi } from '../node-api.ts';
import type { Log } from '../ports.ts';
import { highestEpochs, storageEpochsTopic, storageTopic } from './storage-facts.ts';
import { LatestFile } from '../store/latest-file.ts';

export interface StorageEpochsOptions {
  readonly node: Pick<NodeApi, 'env' | 'self' | 'facts' | 'publishFact' | 'leaseGrants'>;
  readonly dir: string;
  readonly log: Log;
}

export class StorageEpochs {
  readonly #options: StorageEpochsOptions;
  readonly #file: LatestFile;
  readonly #epochs = new Highest();
  readonly #uses = new Highest();
  #isPublished: boolean;

  constructor(options: StorageEpochsOptions) {
    this.#options = options;
    this.#file = new LatestFile(join(options.dir, 'storage-epochs.json'));
    this.#merge(parsed(this.#file.read()));
    this.#isPublished = this.#epochs.byId.size + this.#uses.byId.size === 0;
  }

  /**
   * Returns the newest epoch by storage id, after merging the current status facts. Claims that the voters contradict
   * are ignored, because they would be remembered permanently.
   */
  look(): ReadonlyMap<string, number> {
    const { node, log } = this.#options;
    const highest = highestEpochs(node);
    const live = new Set<string>();
    for (const { owner, value } of node.facts(storageTopic)) {
      // This host knows its own epochs before the voters have published their grants.
      const isOwn = owner === node.self.node;
      for (const { id, epoch, newest, use = 0 } of readStorageFact(value)?.storage ?? []) {
        live.add(id);
        for (const one of [epoch, newest?.epoch ?? 0])
          if (isOwn || one <= highest(id)) this.#raise(this.#epochs, id, one);
        this.#raise(this.#uses, id, use);
      }
    }
    for (const { value } of node.facts(storageEpochsTopic)) this.#merge(value, highest);
    if (this.#isPublished) {
      this.#file.retrySave(log);
      return this.#epochs.byId;
    }
    for (const numbers of [this.#epochs, this.#uses]) numbers.forget(live);
    const uses = Object.fromEntries(this.#uses.byId);
    const fact: StorageEpochsFact = {
      v: 1,
      epochs: Object.fromEntries(this.#epochs.byId),
      ...(this.#uses.byId.size === 0 ? {} : { uses }),
    };
    this.#file.keep(JSON.stringify(fact), log);
    node.publishFact(storageEpochsTopic, fact);
    this.#isPublished = true;
    return this.#epochs.byId;
  }

  /** Returns the number of each storage's newest use, as of the last poll. */
  uses(): ReadonlyMap<string, number> {
    return this.#uses.byId;
  }

  /** Merges the numbers from another host's fact or from disk. Unknown storages are added only up to the limit. */
  #merge(value: unknown, highest: (id: string) => number = () => Infinity): void {
    const epochs = readStorageNumbers(value, 'epochs', storageMax);
    for (const [numbers, reported] of [
      [this.#epochs, epochs.filter(([id, epoch]) => epoch <= highest(id))],
      [this.#uses, readStorageNumbers(value, 'uses', storageMax)],
    ] as const)
      for (const [id, number] of reported)
        if (numbers.byId.has(id) || numbers.byId.size < storageMax)
          this.#raise(numbers, id, number);
  }

  #raise(numbers: Highest, id: string, number: number): void {
    if (numbers.raise(id, number)) this.#isPublished = false;
  }
}

/** Tracks the highest number for each storage, ordered by the time of the last increase. */
class Highest {
  readonly byId = new Map<string, number>();

  raise(id: string, number: number): boolean {
    if (number <= (this.byId.get(id) ?? 0)) return false;
    this.byId.delete(id);
    this.byId.set(id, number);
    return true;
  }

  /** Evicts the oldest entries for storages that no host has any more, if there are too many. */
  forget(live: ReadonlySet<string>): void {
    for (const id of this.byId.keys())
      if (this.byId.size > storageMax && !live.has(id)) this.byId.delete(id);
  }
}

/** Parses the file, or returns null if it is corrupt. The numbers are then relearned from other hosts. */
function parsed(text: string | null): unknown {
  try {
    return text === null ? null : (JSON.parse(text) as unknown);
  } catch {
    return null;
  }
}
