/**
 * Buffers membership and login records that cannot be verified until the record of their signer arrives. They are
 * indexed by the record that each is waiting for.
 */
import type { Hash } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';

interface Parked {
  readonly signed: SignedBytes;
  readonly wait: string;
}

/**
 * The maximum number of records that may wait for verification. Above the limit, the oldest is dropped and fetched
 * again later.
 */
const parkedMax = 2_000;

export class ParkedRecords {
  readonly #parked = new Map<Hash, Parked>();
  readonly #waiting = new Map<string, Set<Hash>>();

  get size(): number {
    return this.#parked.size;
  }

  /**
   * Buffers a record until it can be verified. If the same content is already buffered with a different signature, the
   * new copy replaces it, so that a forged copy cannot block the genuine one.
   */
  add(hash: Hash, parked: Parked): void {
    this.drop(hash);
    if (this.#parked.size >= parkedMax) this.drop(this.#parked.keys().next().value!);
    this.#parked.set(hash, parked);
    const waiting = this.#waiting.get(parked.wait);
    if (waiting === undefined) this.#waiting.set(parked.wait, new Set([hash]));
    else waiting.add(hash);
  }

  drop(hash: Hash): void {
    const parked = this.#parked.get(hash);
    if (parked === undefined) return;
    this.#parked.delete(hash);
    const waiting = this.#waiting.get(parked.wait);
    waiting?.delete(hash);
    if (waiting?.size === 0) this.#waiting.delete(parked.wait);
  }

  waitingFor(key: string): readonly SignedBytes[] {
    const hashes = [...(this.#waiting.get(key) ?? [])];
    return hashes.flatMap((hash) => this.#parked.get(hash)?.signed ?? []);
  }

  /** Removes and returns the records that were waiting for the given record, which has now arrived. */
  take(key: string): readonly SignedBytes[] {
    const records = this.waitingFor(key);
    for (const hash of Array.from(this.#waiting.get(key) ?? [])) this.drop(hash);
    return records;
  }
}
