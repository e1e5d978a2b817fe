/**
 * This host's store for blobs: data such as image layers, stored under its hash at `blobs/sha256/ab/<hash>`. A file
 * gets its final name only after it has been hashed and fsynced, so every stored blob is complete. Interrupted
 * downloads are kept in `blobs/parts/`.
 */
import { createReadStream, mkdirSync, readdirSync, rmSync, statSync, utimesSync } from 'node:fs';
import { open, rename, rm, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { createHash, randomUUID } from 'node:crypto';
import type { Hash } from '../../crdt/ids.ts';
import { ClusterError, reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import {
  isNotFound,
  privateDirMode,
  privateFileMode,
  syncDirectory,
  writeAll,
  withFile,
} from './durable.ts';
import { diskSpaceAt } from '../system/disk-usage.ts';
import { isCode } from '../base/system-calls.ts';

const hashPattern = /^[0-9a-f]{64}$/;
/** Free disk space is checked again each time this many bytes have been written. */
const floorCheckBytes = 16 << 20;

export interface BlobStoreOptions {
  readonly dir: string;
  /** The minimum free disk space. Writes that would leave less are rejected. */
  readonly diskFloorBytes: number;
  readonly chunkBytes: number;
  readonly log: Log;
  /** Overrides how the disk space available to unprivileged users is measured, for tests. */
  readonly freeBytes?: () => Promise<number>;
}

export interface Collected {
  readonly removed: number;
  readonly freedBytes: number;
}

export class BlobStore {
  readonly #options: BlobStoreOptions;
  readonly #temporaryDir: string;
  readonly #partsDir: string;
  readonly #sizes = new Map<Hash, number>();

  /** Indexes the stored files and removes temporary files left by a crash. Runs synchronously at startup. */
  constructor(options: BlobStoreOptions) {
    this.#options = options;
    this.#temporaryDir = join(options.dir, 'tmp');
    this.#partsDir = join(options.dir, 'parts');
    rmSync(this.#temporaryDir, { recursive: true, force: true });
    for (const dir of [this.#temporaryDir, this.#partsDir, join(options.dir, 'sha256')]) {
      mkdirSync(dir, { recursive: true, mode: privateDirMode });
    }
    for (const prefix of readdirSync(join(options.dir, 'sha256'))) {
      for (const name of readdirSync(join(options.dir, 'sha256', prefix))) {
        if (!hashPattern.test(name)) continue;
        this.#sizes.set(name as Hash, statSync(join(options.dir, 'sha256', prefix, name)).size);
      }
    }
  }

  has(hash: Hash): boolean {
    return this.#sizes.has(hash);
  }

  /** Returns the size in bytes of the data with the given hash, or null if it is not stored here. */
  size(hash: Hash): number | null {
    return this.#sizes.get(hash) ?? null;
  }

  path(hash: Hash): string | null {
    return this.#sizes.has(hash) ? this.#file(hash) : null;
  }

  list(): readonly { readonly hash: Hash; readonly sizeBytes: number }[] {
    return [...this.#sizes].map(([hash, sizeBytes]) => ({ hash, sizeBytes }));
  }

  /**
   * Streams the data with the given hash from `offset` to its end, in chunks of `chunkBytes`. Throws BLOB_UNAVAILABLE
   * if it is not stored here.
   */
  async *read(hash: Hash, offset: number): AsyncIterable<Uint8Array> {
    if (!this.#sizes.has(hash)) throw new ClusterError('BLOB_UNAVAILABLE', { hash });
    const highWaterMark = this.#options.chunkBytes;
    try {
      yield* createReadStream(this.#file(hash), { start: offset, highWaterMark });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      // The file was deleted externally. Forget it so that it can be fetched again.
      this.#sizes.delete(hash);
      throw new ClusterError('BLOB_UNAVAILABLE', { hash }, error);
    }
  }

  /** Checks stored data against its hash. Corrupt data is removed so that it can be fetched again. */
  async verify(hash: Hash): Promise<boolean> {
    const sum = createHash('sha256');
    for await (const chunk of this.read(hash, 0)) sum.update(chunk);
    if (sum.digest('hex') === hash) return true;
    this.#options.log.error('blobs.rotten', { hash });
    await this.discard(hash);
    return false;
  }

  /**
   * Stores data under its hash. If the same data is already stored, its timestamp is updated, so that it is not
   * garbage-collected too soon. Rejects with DISK_FULL if there is not enough space.
   */
  async put(
    bytes: AsyncIterable<Uint8Array> | Uint8Array,
  ): Promise<{ hash: Hash; sizeBytes: number }> {
    const temporary = join(this.#temporaryDir, randomUUID());
    const chunks = bytes instanceof Uint8Array ? [bytes] : bytes;
    const sum = createHash('sha256');
    let sizeBytes = 0;
    try {
      await withFile(temporary, 'wx', async (file) => {
        for await (const chunk of chunks) {
          await this.checkFloor(sizeBytes, chunk.length);
          await writeAll(file, chunk, sizeBytes);
          sum.update(chunk);
          sizeBytes += chunk.length;
        }
        await file.datasync();
      });
      const hash = sum.digest('hex') as Hash;
      await this.adopt(temporary, hash, sizeBytes);
      return { hash, sizeBytes };
    } catch (error) {
      throw this.diskError(error);
    } finally {
      await rm(temporary, { force: true });
    }
  }

  /**
   * Opens the file for a new or interrupted download of the data with the given hash. Rejects with DISK_FULL if the
   * disk is full.
   */
  async openPart(hash: Hash): Promise<BlobPart> {
    try {
      return await BlobPart.open(join(this.#partsDir, `${hash}.part`), hash, this);
    } catch (error) {
      throw this.diskError(error);
    }
  }

  /**
   * Removes stored files and partial downloads that are unreferenced and older than `graceMs`. Newer ones are kept
   * because they may not be referenced yet. Files that are open for reading remain readable.
   */
  async collect(isReferenced: (hash: Hash) => boolean, graceMs: number): Promise<Collected> {
    let removed = 0;
    let freedBytes = 0;
    for (const [hash, sizeBytes] of this.#sizes) {
      if (isReferenced(hash) || isYounger(this.#file(hash), graceMs)) continue;
      await this.discard(hash);
      removed++;
      freedBytes += sizeBytes;
    }
    for (const name of readdirSync(this.#partsDir)) {
      const path = join(this.#partsDir, name);
      if (isReferenced(name.replace('.part', '') as Hash) || isYounger(path, graceMs)) continue;
      await rm(path, { force: true });
      removed++;
    }
    return { removed, freedBytes };
  }

  /** Removes a stored file whose content does not match its hash. */
  async discard(hash: Hash): Promise<void> {
    this.#sizes.delete(hash);
    await rm(this.#file(hash), { force: true });
  }

  /**
   * Rejects with DISK_FULL if writing `moreBytes` would leave less than the minimum free space. The disk is checked
   * only periodically.
   */
  async checkFloor(doneBytes: number, moreBytes: number): Promise<void> {
    const isDue =
      doneBytes === 0 ||
      Math.floor(doneBytes / floorCheckBytes) !==
        Math.floor((doneBytes + moreBytes) / floorCheckBytes);
    if (!isDue) return;
    const { dir, diskFloorBytes } = this.#options;
    const free = (await this.#options.freeBytes?.()) ?? (await diskSpaceAt(dir)).freeBytes;
    if (free - moreBytes >= diskFloorBytes) return;
    const reason = `only ${free} bytes are free, and at least ${diskFloorBytes} must remain free`;
    throw new ClusterError('DISK_FULL', { dir, reason });
  }

  /** Moves a complete, synced file into the store. */
  async adopt(from: string, hash: Hash, sizeBytes: number): Promise<void> {
    const path = this.#file(hash);
    if (this.#sizes.has(hash)) {
      const now = new Date();
      try {
        utimesSync(path, now, now);
        await rm(from, { force: true });
        return;
      } catch (error) {
        // If the existing file was deleted externally, replace it with this copy.
        if (!isNotFound(error)) throw error;
      }
    }
    const dir = join(path, '..');
    mkdirSync(dir, { recursive: true, mode: privateDirMode });
    await rename(from, path);
    await syncDirectory(dir);
    this.#sizes.set(hash, sizeBytes);
  }

  /** Converts the error of a full disk to DISK_FULL, and returns any other error unchanged. */
  diskError(error: unknown): unknown {
    if (!isCode(error, 'ENOSPC', 'EDQUOT')) return error;
    const { dir } = this.#options;
    return new ClusterError('DISK_FULL', { dir, reason: reasonOf(error) }, error);
  }

  #file(hash: Hash): string {
    return join(this.#options.dir, 'sha256', hash.slice(0, 2), hash);
  }
}

/**
 * A partially downloaded file. Bytes are hashed as they arrive, and bytes from an earlier attempt are rehashed from
 * disk.
 */
export class BlobPart {
  readonly #path: string;
  readonly #hash: Hash;
  readonly #store: BlobStore;
  readonly #file: FileHandle;
  #sum = createHash('sha256');
  #size = 0;

  private constructor(path: string, hash: Hash, store: BlobStore, file: FileHandle) {
    this.#path = path;
    this.#hash = hash;
    this.#store = store;
    this.#file = file;
  }

  static async open(path: string, hash: Hash, store: BlobStore): Promise<BlobPart> {
    const file = await open(path, 'a+', privateFileMode);
    const part = new BlobPart(path, hash, store, file);
    try {
      for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 })) {
        part.#sum.update(chunk as Uint8Array);
        part.#size += (chunk as Uint8Array).length;
      }
      return part;
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  get size(): number {
    return this.#size;
  }

  /** Checks that there is enough disk space for the rest of the download, and rejects with DISK_FULL if not. */
  async reserve(totalBytes: number): Promise<void> {
    await this.#store.checkFloor(0, Math.max(0, totalBytes - this.#size));
  }

  async append(chunk: Uint8Array): Promise<void> {
    try {
      await this.#store.checkFloor(this.#size, chunk.length);
      await writeAll(this.#file, chunk, null);
    } catch (error) {
      await this.#file.truncate(this.#size);
      throw this.#store.diskError(error);
    }
    this.#sum.update(chunk);
    this.#size += chunk.length;
  }

  /**
   * Completes the download. If the hash matches, moves the file into the store and returns true. Otherwise discards the
   * bytes and returns false.
   */
  async finish(): Promise<boolean> {
    if (this.#sum.digest('hex') !== this.#hash) {
      await this.reset();
      return false;
    }
    try {
      await this.#file.datasync();
      await this.#store.adopt(this.#path, this.#hash, this.#size);
      return true;
    } catch (error) {
      await this.reset();
      throw this.#store.diskError(error);
    }
  }

  /** Discards the downloaded bytes and restarts from offset 0. */
  async reset(): Promise<void> {
    await this.#file.truncate(0);
    this.#sum = createHash('sha256');
    this.#size = 0;
  }

  /** Closes the file. The downloaded bytes are kept for another attempt unless `isWanted` is false. */
  async close(isWanted: boolean): Promise<void> {
    await this.#file.close();
    if (!isWanted) await rm(this.#path, { force: true });
  }
}

function isYounger(path: string, ageMs: number): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats !== undefined && Date.now() - stats.mtimeMs < ageMs;
}
