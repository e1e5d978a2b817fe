/**
 * The files of one series of one host's log. An open segment is `ID.jsonl`. A closed one is a single zstd frame named
 * `ID.FIRST.LAST.BYTES.jsonl.zst`, so that searches and retention need only the names.
 */
import { constants, existsSync, readdirSync, statSync } from 'node:fs';
import { open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { constants as zlib, zstdCompress, zstdDecompress } from 'node:zlib';
import { ensureDirectory, writeFileAtomic } from '../../../daemon/system/atomic-file.ts';
import { timeMsMax } from './line.ts';
import { extractSuffix, hourlyLines, readExtract, writeExtract } from './hourly-extract.ts';

export interface Segment {
  /** The time of creation and a random number, so that a restored disk never reuses an ID. */
  readonly id: string;
  readonly name: string;
  readonly isOpen: boolean;
  /** The span of the lines. For an open segment, 0 and the time of the last write. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** The size before compression. */
  readonly bytes: number;
  readonly diskBytes: number;
}

/** Small enough for one message between hosts. */
export const segmentBytesMax = 4_000_000;
/** Other hosts compare this message, so do not reword it. */
export const diskFull = 'the disk is full';
export const segmentsMax = 10_000;
export const namePattern =
  /^(\d{13}-[0-9a-f]{8})\.(?:jsonl|(\d{1,13})\.(\d{1,13})\.(\d{1,7})\.jsonl\.zst)$/;

export function segmentNamed(name: string, diskBytes: number, writtenMs: number): Segment {
  const [, id = '', first, last = writtenMs, bytes = diskBytes] = namePattern.exec(name) ?? [];
  const span = { firstMs: Number(first ?? 0), lastMs: Math.floor(Number(last)) };
  return { id, name, isOpen: first === undefined, ...span, bytes: Number(bytes), diskBytes };
}

/** Reads may run at any time, but the caller must not overlap changes. */
export class Segments {
  readonly #byId = new Map<string, Segment>();
  #dir = '';

  /** Switches to the files in `dir`, and deletes what an interrupted compression left there. */
  async load(dir: string): Promise<void> {
    this.#dir = dir;
    this.#byId.clear();
    const names = existsSync(dir) ? readdirSync(dir).toSorted() : [];
    // A closed file sorts before the open one that it replaces.
    for (const name of names) {
      const { size, mtimeMs } = statSync(join(dir, name));
      const segment = segmentNamed(name, size, mtimeMs);
      if (name.endsWith('.tmp') || this.#byId.has(segment.id)) await rm(join(dir, name));
      else if (segment.id !== '') this.#byId.set(segment.id, segment);
    }
    for (const name of names.filter((one) => one.endsWith(extractSuffix)))
      if (!this.#byId.has(name.slice(0, -extractSuffix.length))) await rm(join(dir, name));
  }

  /** Oldest first. */
  all(): readonly Segment[] {
    return [...this.#byId.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1));
  }

  get(id: string): Segment | undefined {
    return this.#byId.get(id);
  }

  async append(id: string, data: Uint8Array, nowMs: number, isDurable: boolean): Promise<void> {
    const [name, offset] = [`${id}.jsonl`, this.get(id)?.bytes ?? 0];
    await ensureDirectory(this.#dir);
    const flags = constants.O_WRONLY | constants.O_CREAT;
    await using file = await open(join(this.#dir, name), flags, 0o600);
    // Writing at an offset overwrites whatever a failed attempt left behind.
    const { bytesWritten } = await file.write(data, 0, data.length, offset);
    if (bytesWritten < data.length) throw new Error(diskFull);
    if (isDurable) await file.datasync();
    this.#byId.set(id, segmentNamed(name, offset + data.length, nowMs));
  }

  /** Ignores the rest of an open segment from now on. */
  shorten(segment: Segment, bytes: number): void {
    this.#byId.set(segment.id, { ...segment, bytes });
  }

  async close(segment: Segment): Promise<void> {
    const data = await this.read(segment.id);
    if (data.length === 0) return await this.remove(segment);
    let [firstMs, lastMs] = [timeMsMax, 0];
    for (const [, time] of data.toString('latin1').matchAll(/^\[(\d{1,13}),/gm))
      [firstMs, lastMs] = [Math.min(firstMs, Number(time)), Math.max(lastMs, Number(time))];
    const name = `${segment.id}.${firstMs}.${lastMs || segment.lastMs}.${data.length}.jsonl.zst`;
    const params = { [zlib.ZSTD_c_checksumFlag]: 1 };
    const options = { params, pledgedSrcSize: data.length };
    await this.putClosed(name, await promisify(zstdCompress)(data, options));
    const hourly = hourlyLines(data);
    if (hourly.length > 0) await writeExtract(this.#extractOf(segment.id), hourly);
  }

  async putClosed(name: string, compressed: Uint8Array): Promise<void> {
    const segment = segmentNamed(name, compressed.length, 0);
    const previous = this.get(segment.id)?.name ?? name;
    await writeFileAtomic(join(this.#dir, name), compressed);
    this.#byId.set(segment.id, segment);
    if (previous !== name) await rm(join(this.#dir, previous), { force: true });
  }

  async remove({ id, name }: Segment): Promise<void> {
    this.#byId.delete(id);
    await rm(join(this.#dir, name), { force: true });
    await rm(this.#extractOf(id), { force: true });
  }

  #extractOf(id: string): string {
    return join(this.#dir, `${id}${extractSuffix}`);
  }

  /** Like `read`, but may leave out everything except the hourly usage records. */
  async readHourly(id: string): Promise<Buffer> {
    const isClosed = this.get(id)?.isOpen === false;
    const cached = isClosed ? await readExtract(this.#extractOf(id)) : null;
    const lines = cached ?? hourlyLines(await this.read(id));
    if (isClosed && cached === null) await writeExtract(this.#extractOf(id), lines);
    return lines;
  }

  file({ name }: Segment): Promise<Buffer> {
    return readFile(join(this.#dir, name));
  }

  /** Returns the lines from a byte offset, or nothing if the segment was deleted. Rejects if it is damaged. */
  async read(id: string, offset = 0): Promise<Buffer> {
    const segment = this.get(id);
    if (segment === undefined || offset >= segment.bytes) return Buffer.alloc(0);
    try {
      if (segment.isOpen) {
        await using file = await open(join(this.#dir, segment.name));
        const buffer = Buffer.allocUnsafe(segment.bytes - offset);
        return buffer.subarray(0, (await file.read(buffer, { position: offset })).bytesRead);
      }
      const options = { maxOutputLength: segment.bytes, chunkSize: segment.bytes + 64 };
      const data = await promisify(zstdDecompress)(await this.file(segment), options);
      if (data.length < segment.bytes) throw new Error(`${segment.name} is truncated`);
      return data.subarray(offset);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      // The segment has just been closed, or its file was deleted.
      if (this.get(id) === segment) this.#byId.delete(id);
      return await this.read(id, offset);
    }
  }
}
