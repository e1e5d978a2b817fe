/** Reassembles deployment plan data that is downloaded in sequential chunks. */
import type { Hash } from '../../crdt/ids.ts';
import { concatBytes } from '../../crdt/codec.ts';

/** The chunk size for downloading a deployment plan from a peer. */
export const planPartBytes = 256 << 10;

export class BlobParts {
  readonly #parts = new Map<Hash, Uint8Array[]>();

  /** Returns the number of bytes received so far, which is the offset of the next chunk. */
  length(hash: Hash): number {
    return (this.#parts.get(hash) ?? []).reduce((sum, part) => sum + part.length, 0);
  }

  keepOnly(wanted: ReadonlySet<Hash>): void {
    for (const known of this.#parts.keys()) if (!wanted.has(known)) this.#parts.delete(known);
  }

  /** Adds the next chunk. Returns the complete data after the last chunk, or null if more chunks are expected. */
  add(hash: Hash, total: number, bytes: Uint8Array): Uint8Array | 'rejected' | null {
    const length = this.length(hash) + bytes.length;
    if (length > total || (bytes.length === 0 && length < total)) {
      this.#parts.delete(hash);
      return 'rejected';
    }
    const parts = [...(this.#parts.get(hash) ?? []), bytes];
    if (length < total) {
      this.#parts.set(hash, parts);
      return null;
    }
    this.#parts.delete(hash);
    return concatBytes(parts);
  }
}
