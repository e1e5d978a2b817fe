/**
 * Remembers, for each storage, the highest lease epoch under which it had a primary host, and the sequence number of
 * its most recent use.
 *
 * The status that hosts publish is lost when all hosts shut down, and some time after a host disappears. A former
 * primary that boots first could then be mistaken for the most recent one. However, a lease needs a majority, and every
 * majority includes a host that saw the most recent primary. So every member, regardless of its roles, stores these
 * numbers on disk and republishes them.
 */
import { join } from 'node:path';
import { storageMax } from '../../crdt/kinds/storage.ts';
import type { StorageEpochsFact } from '../../crdt/facts/storage-fact.ts';
import type { NodeApi } from '../node-api.ts';
import type { Log } from '../base/ports.ts';
import { highestEpochs } from './storage-facts.ts';
import { LatestFile } from '../store/latest-file.ts';
import { z } from 'zod';
import { defineState, readState } from '../system/state.ts';
import type { StatePlace } from '../../plugins/api.ts';
import { storageEpochsTopic, storageTopic } from '../../crdt/facts/storage-fact.ts';

export interface StorageEpochsOptions {
  readonly node: Pick<NodeApi, 'env' | 'self' | 'facts' | 'publishFact' | 'leaseGrants'>;
  readonly dir: string;
  readonly log: Log;
  readonly reportDamage: Required<StatePlace>['reportDamage'];
}

const counters = z.record(z.string(), z.int());
const epochsState = defineState({
  name: 'storage-epochs.json',
  shape: z.object({ epochs: counters, uses: counters.optional() }),
  empty: { epochs: {} },
  ifDamaged: {
    report:
      'until it has heard from the other hosts, this host cannot tell which of them has the newest data of each storage',
  },
});

export class StorageEpochs {
  readonly #options: StorageEpochsOptions;
  readonly #file: LatestFile;
  /** The highest value of each counter by storage, in the order in which they last increased. */
  readonly #epochs = new Map<string, number>();
  readonly #uses = new Map<string, number>();
  /** The published numbers that have been merged completely. */
  readonly #merged = new WeakSet<StorageEpochsFact>();
  #isPublished = true;

  constructor(options: StorageEpochsOptions) {
    this.#options = options;
    const { dir: stateDir, reportDamage } = options;
    this.#file = new LatestFile(join(stateDir, epochsState.name));
    this.#merge(readState(epochsState, { stateDir, reportDamage }));
    // Publish at once, or a command could take storage for unused while the daemon is starting.
    if (this.#epochs.size + this.#uses.size > 0) this.#publish();
  }

  /**
   * Returns the highest known lease epoch of each storage, after merging what the hosts currently publish. Claims that
   * the voters contradict are ignored, because a false epoch would be remembered permanently.
   */
  look(): ReadonlyMap<string, number> {
    const { node, log } = this.#options;
    const highest = highestEpochs(node);
    const live = new Set<string>();
    for (const { owner, value } of node.facts(storageTopic)) {
      // Always trust this host's own epochs, because it learns of them before the voters have published that they
      // granted the lease.
      const isOwn = owner === node.self.node;
      for (const { id, epoch, newest, use = 0 } of value.storage) {
        live.add(id);
        for (const one of [epoch, newest?.epoch ?? 0])
          if (isOwn || one <= highest(id)) this.#raise(this.#epochs, id, one);
        this.#raise(this.#uses, id, use);
      }
    }
    for (const { value } of node.facts(storageEpochsTopic))
      if (!this.#merged.has(value) && this.#merge(value, highest)) this.#merged.add(value);
    if (this.#isPublished) {
      this.#file.retrySave(log);
      return this.#epochs;
    }
    // If there are too many entries, evict the oldest of those for storages that no host has any more.
    for (const numbers of [this.#epochs, this.#uses])
      for (const id of numbers.keys())
        if (numbers.size > storageMax && !live.has(id)) numbers.delete(id);
    this.#file.keep(JSON.stringify(this.#publish()), log);
    return this.#epochs;
  }

  #publish(): StorageEpochsFact {
    const uses = Object.fromEntries(this.#uses);
    const fact: StorageEpochsFact = {
      v: 1,
      epochs: Object.fromEntries(this.#epochs),
      ...(this.#uses.size === 0 ? {} : { uses }),
    };
    this.#options.node.publishFact(storageEpochsTopic, fact);
    this.#isPublished = true;
    return fact;
  }

  /** Returns the sequence number of each storage's most recent use, as of the last poll. */
  uses(): ReadonlyMap<string, number> {
    return this.#uses;
  }

  /**
   * Merges storage epochs and use counters from another host's published status or from disk. New storages are added
   * only while fewer than `storageMax` are tracked. Returns whether all numbers were accepted.
   */
  #merge(value: Omit<StorageEpochsFact, 'v'>, highest = (_id: string) => Infinity): boolean {
    let isComplete = true;
    for (const [numbers, reported = {}] of [
      [this.#epochs, value.epochs],
      [this.#uses, value.uses],
    ] as const)
      for (const [id, number] of Object.entries(reported)) {
        if (number <= (numbers.get(id) ?? 0)) continue;
        const isDenied = numbers === this.#epochs && number > highest(id);
        if (isDenied || !(numbers.has(id) || numbers.size < storageMax)) isComplete = false;
        else this.#raise(numbers, id, number);
      }
    return isComplete;
  }

  #raise(numbers: Map<string, number>, id: string, number: number): void {
    if (number <= (numbers.get(id) ?? 0)) return;
    numbers.delete(id);
    numbers.set(id, number);
    this.#isPublished = false;
  }
}
