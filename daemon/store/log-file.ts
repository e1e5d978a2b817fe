/**
 * An append-only log file with group commit: records appended during one fdatasync share the next one.
 *
 * If a write fails, for example on a full disk, the file is truncated to its last durable byte and every record in the
 * batch gets the error. The same happens after a failed fdatasync, because the kernel may have dropped the pages. If
 * truncating also fails, the log rejects all appends until the daemon restarts.
 */
import { existsSync } from 'node:fs';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { ClusterError } from '../base/errors.ts';
import type { Damage } from '../base/ports.ts';
import {
  diskError,
  privateFileMode,
  quarantineFile,
  syncDirectory,
  writeFileDurablySync,
  writeAll,
  truncateDurablySync,
  readBytes,
} from './durable.ts';
import {
  encodeFrame,
  encodeHeader,
  headerBytes,
  logVersion,
  scanLog,
  type Scan,
} from './framing.ts';

/** The maximum number of queued bytes that are not durable yet. Further appends are rejected. */
const queuedBytesMax = 256 << 20;
const batchBytesMax = 8 << 20;

export type Synced = (error?: Error) => void;

interface Append {
  readonly frame: Uint8Array;
  readonly synced: Synced;
  /** Set if the queue was full. The append stays queued without its bytes, so that callbacks keep their order. */
  readonly refusal?: Error;
}

export class LogFile {
  readonly #path: string;
  readonly #name: string;
  readonly #queue: Append[] = [];
  #queuedBytes = 0;
  #draining: Promise<void> | null = null;
  #file: FileHandle | null = null;
  /** The number of bytes known to be safely on disk, or null if this process has not read the file yet. */
  #durableBytes: number | null = null;
  #fatalError: Error | null = null;

  constructor(path: string, name: string) {
    this.#path = path;
    this.#name = name;
  }

  get exists(): boolean {
    return this.#durableBytes !== null || existsSync(this.#path);
  }

  /** Reads the log. The first call also repairs any damage; later calls return only durable records. */
  read(): { records: Uint8Array[]; damage: Damage | null } {
    if (!existsSync(this.#path)) return { records: [], damage: null };
    const bytes = readBytes(this.#path);
    if (this.#durableBytes !== null) {
      return { records: scanLog(bytes.subarray(0, this.#durableBytes)).records, damage: null };
    }
    const scan = scanLog(bytes);
    const damage = this.#repair(scan, bytes.length);
    return { records: scan.records, damage };
  }

  append(record: Uint8Array, synced: Synced): void {
    const frame = encodeFrame(record);
    if (this.#queuedBytes + frame.length > queuedBytesMax) {
      const refusal = new Error(`the write queue is full (${this.#queuedBytes} bytes pending)`);
      this.#queue.push({ frame: new Uint8Array(), synced, refusal });
    } else {
      this.#queuedBytes += frame.length;
      this.#queue.push({ frame, synced });
    }
    this.#draining ??= this.#drain();
  }

  async close(): Promise<void> {
    while (this.#draining !== null) await this.#draining;
    await this.#file?.close();
    this.#file = null;
  }

  async #drain(): Promise<void> {
    // Yield first, so that a write's completion callback is never called synchronously.
    await Promise.resolve();
    try {
      while (this.#queue.length > 0) {
        const batch = this.#takeBatch();
        let failure: Error | undefined;
        try {
          if (batch[0]?.refusal !== undefined) throw batch[0].refusal;
          await this.#write(Buffer.concat(batch.map(({ frame }) => frame)));
        } catch (error) {
          failure = diskError(this.#path, error);
        }
        for (const { synced } of batch) synced(failure);
      }
    } finally {
      // Mark the writer as idle with no `await` since the last queue check, or an append queued in between would never
      // be started.
      this.#draining = null;
    }
  }

  /** Takes the next batch from the queue: as many consecutive appends as fit in one write, or a single refusal. */
  #takeBatch(): Append[] {
    let count = 0;
    let bytes = 0;
    for (const { frame, refusal } of this.#queue) {
      if (refusal !== undefined || (count > 0 && bytes + frame.length > batchBytesMax)) break;
      bytes += frame.length;
      count++;
    }
    this.#queuedBytes -= bytes;
    return this.#queue.splice(0, Math.max(1, count));
  }

  async #write(bytes: Uint8Array): Promise<void> {
    if (this.#fatalError !== null) throw this.#fatalError;
    const file = (this.#file ??= await this.#openForAppend());
    const start = this.#durableBytes ?? headerBytes;
    try {
      await writeAll(file, bytes, start);
      await file.datasync();
      this.#durableBytes = start + bytes.length;
    } catch (error) {
      await this.#truncateTo(file, start);
      throw error;
    }
  }

  async #truncateTo(file: FileHandle, durableBytes: number): Promise<void> {
    try {
      await file.truncate(durableBytes);
      await file.datasync();
    } catch (error) {
      this.#fatalError = diskError(this.#path, error);
    }
  }

  async #openForAppend(): Promise<FileHandle> {
    if (this.#durableBytes === null && existsSync(this.#path)) this.read();
    if (existsSync(this.#path)) return open(this.#path, 'r+');
    const file = await open(this.#path, 'wx', privateFileMode);
    try {
      await file.writeFile(encodeHeader());
      await file.sync();
      await syncDirectory(dirname(this.#path));
      this.#durableBytes = headerBytes;
      return file;
    } catch (error) {
      await file.close();
      await unlink(this.#path);
      throw error;
    }
  }

  #repair(scan: Scan, fileBytes: number): Damage | null {
    if (scan.kind === 'newer') {
      throw new ClusterError('STATE_NEWER', {
        dir: this.#path,
        found: scan.version,
        known: logVersion,
      });
    }
    if (scan.kind === 'clean' && fileBytes >= headerBytes) {
      this.#durableBytes = fileBytes;
      return null;
    }
    if (scan.kind === 'torn-tail' && scan.goodBytes >= headerBytes) return this.#truncateTail(scan);
    return this.#rebuild(scan);
  }

  #truncateTail(scan: Scan): Damage {
    truncateDurablySync(this.#path, scan.goodBytes);
    this.#durableBytes = scan.goodBytes;
    const detail = `truncated ${scan.badBytes} bytes left by an incomplete write`;
    return { name: this.#name, kind: 'torn-tail', setAside: null, detail };
  }

  /**
   * Copies the intact records to a new log file. Used if the middle of the log is corrupt, or if its creation was
   * interrupted.
   */
  #rebuild(scan: Scan): Damage | null {
    const isCorrupt = scan.kind === 'corrupt';
    const setAside = isCorrupt ? basename(quarantineFile(this.#path)) : null;
    const whole = Buffer.concat([encodeHeader(), ...scan.records.map(encodeFrame)]);
    writeFileDurablySync(this.#path, whole);
    this.#durableBytes = whole.length;
    if (!isCorrupt && scan.badBytes === 0) return null;
    const detail = `${scan.badBytes} bytes are unreadable, ${scan.records.length} records are intact`;
    return { name: this.#name, kind: isCorrupt ? 'corrupt' : 'torn-tail', setAside, detail };
  }
}
