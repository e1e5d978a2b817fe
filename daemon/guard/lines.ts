/** Splits a byte stream into lines. A peer that never ends its line uses at most `lineBytesMax` of memory. */
import type { Writable } from 'node:stream';

const newline = 10;

export class LineSplitter {
  readonly #lineBytesMax: number;
  #parts: Buffer[] = [];
  #bytes = 0;

  constructor(lineBytesMax: number) {
    this.#lineBytesMax = lineBytesMax;
  }

  /**
   * Returns the completed lines without their newlines, or null if a line is too long and the connection should be
   * closed.
   */
  push(chunk: Buffer): string[] | null {
    const lines: string[] = [];
    let from = 0;
    for (let end = chunk.indexOf(newline); end !== -1; end = chunk.indexOf(newline, from)) {
      const part = chunk.subarray(from, end);
      if (this.#bytes + part.length > this.#lineBytesMax) return null;
      lines.push(
        this.#parts.length === 0
          ? part.toString('utf8')
          : Buffer.concat([...this.#parts, part]).toString('utf8'),
      );
      this.#parts = [];
      this.#bytes = 0;
      from = end + 1;
    }
    const rest = chunk.subarray(from);
    if (rest.length > 0) {
      this.#parts.push(rest);
      this.#bytes += rest.length;
    }
    return this.#bytes > this.#lineBytesMax ? null : lines;
  }
}

/** Makes the writes of this tick share a system call, so that they wake the reader only once. */
export function batchWrites(socket: Writable): void {
  socket.cork();
  process.nextTick(() => socket.uncork());
}
