/**
 * Parses an engine's log stream into complete lines with timestamps. No side effects.
 *
 * The engine prefixes every entry with a timestamp. An entry is a line or a piece of a long line, and all pieces of a
 * line have the same timestamp. A process's last output may lack a line feed, so the next entry follows directly. Each
 * entry is a separate frame, except with a TTY, where only line feeds separate entries.
 */
import { parseTimestamp } from '../../../daemon/base/timestamps.ts';
import type { OutputLine } from '../../container-runtime.ts';
import type { Masker } from '../../../daemon/base/masker.ts';

/** Lines are truncated to this length. */
export const lineBytesMax = 64 << 10;
/** Longer than any timestamp that an engine writes. */
const stampBytesMax = 40;
const blank = 0x20;
const lineFeed = 0x0a;

export interface LogPiece {
  readonly stream: 'stdout' | 'stderr';
  readonly bytes: Uint8Array;
  /** True if this piece starts a frame. Omitted for unframed (TTY) output. */
  readonly isFirst?: boolean;
}

export interface ReadLine extends OutputLine {
  readonly entries: number;
}

export async function* readLines(
  pieces: AsyncIterable<LogPiece>,
  masker: () => Masker | null = () => null,
): AsyncGenerator<ReadLine> {
  const streams = {
    stdout: new LineReader('stdout', masker),
    stderr: new LineReader('stderr', masker),
  };
  for await (const piece of pieces) yield* streams[piece.stream].push(piece);
  for (const reader of Object.values(streams)) yield* reader.end();
}

class LineReader {
  readonly #stream: LogPiece['stream'];
  readonly #masker: () => Masker | null;
  /** The timestamp bytes read so far for the current entry, or null while its text is being read. */
  #stamp: Buffer | null = Buffer.alloc(0);
  /** The timestamp of the current line, or null between lines. */
  #at: string | null = null;
  #parts: Uint8Array[] = [];
  #bytes = 0;
  #leftOut = 0;
  #entries = 0;

  constructor(stream: LogPiece['stream'], masker: () => Masker | null) {
    this.#masker = masker;
    this.#stream = stream;
  }

  *push({ bytes, isFirst }: LogPiece): Generator<ReadLine> {
    if (isFirst === true) this.#stamp = Buffer.alloc(0);
    for (let at = 0; at < bytes.length;) {
      if (this.#stamp !== null) {
        const end = bytes.indexOf(blank, at);
        const stop = end < 0 ? bytes.length : end + 1;
        this.#stamp = Buffer.concat([this.#stamp, bytes.subarray(at, stop)]);
        at = stop;
        if (end >= 0 || this.#stamp.length > stampBytesMax) yield* this.#begin(this.#stamp);
        continue;
      }
      const end = bytes.indexOf(lineFeed, at);
      const stop = end < 0 ? bytes.length : end;
      this.#take(bytes.subarray(at, stop));
      at = stop + 1;
      if (end < 0) continue;
      yield* this.end();
      this.#stamp = Buffer.alloc(0);
    }
  }

  /** Emits the current line, which is now complete. */
  *end(): Generator<ReadLine> {
    if (this.#at === null) return;
    yield {
      stream: this.#stream,
      at: this.#at,
      text: this.#text(this.#at),
      ...(this.#leftOut === 0 ? {} : { leftOutBytes: this.#leftOut }),
      entries: this.#entries,
    };
    this.#at = null;
    this.#parts = [];
    this.#bytes = this.#leftOut = this.#entries = 0;
  }

  *#begin(stamp: Buffer): Generator<ReadLine> {
    const at = parseTimestamp(stamp.toString('latin1').trimEnd());
    if (at !== this.#at) yield* this.end();
    this.#stamp = null;
    this.#at = at ?? '';
    this.#entries++;
    if (at === null) this.#take(stamp);
  }

  #take(bytes: Uint8Array): void {
    const room = lineBytesMax - this.#bytes;
    // Copy the bytes, so that they do not keep a multi-megabyte chunk in memory.
    if (room > 0 && bytes.length > 0) this.#parts.push(Uint8Array.from(bytes.subarray(0, room)));
    this.#bytes += Math.min(room, bytes.length);
    this.#leftOut += Math.max(0, bytes.length - room);
  }

  #text(at: string): string {
    // Truncation may split a multi-byte character, which is then dropped.
    const decoder = new TextDecoder();
    const text = decoder.decode(Buffer.concat(this.#parts), { stream: this.#leftOut > 0 });
    // With a TTY, the pieces of a long line are separated only by their repeated timestamp, so remove it.
    const whole = this.#entries > 1 ? text : text.replaceAll(`${at} `, '');
    return this.#mask(whole).replace(/\r$/, '') + (this.#leftOut > 0 ? '…' : '');
  }

  /** A truncated line also loses the bytes at its end that could be the start of a secret. */
  #mask(text: string): string {
    const result = this.#masker()?.maskBytes(Buffer.from(text), this.#leftOut === 0);
    if (result === undefined) return text;
    this.#leftOut += result.rest.length;
    return new TextDecoder().decode(result.masked, { stream: this.#leftOut > 0 });
  }
}

/** Splits a stream of short text records into lines. The last one may be incomplete. */
export async function* splitLines(stream: NodeJS.ReadableStream): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of stream) {
    const lines = (rest + String(chunk)).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > 1 << 20) throw new Error('a line from the container engine is too long');
    yield* lines;
  }
  if (rest !== '') yield rest;
}

/** Docker splits a long line into entries of this size. A shorter entry lacks its line feed only at the end of a run. */
const entryBytesMax = 16 << 10;

/** Adds the missing line feeds to a Docker log without timestamps. Output from a TTY has no entries, and is unchanged. */
export async function* separateRuns(pieces: AsyncIterable<LogPiece>): AsyncGenerator<LogPiece> {
  /** The size of each stream's last entry, or 0 if it ended its line. */
  const openBytes = { stdout: 0, stderr: 0 };
  for await (const piece of pieces) {
    const { stream, bytes, isFirst } = piece;
    if (isFirst === true) {
      if (openBytes[stream] > 0 && openBytes[stream] < entryBytesMax)
        yield { stream, bytes: Uint8Array.of(lineFeed) };
      openBytes[stream] = 0;
    }
    openBytes[stream] = bytes.at(-1) === lineFeed ? 0 : openBytes[stream] + bytes.length;
    yield piece;
  }
}
