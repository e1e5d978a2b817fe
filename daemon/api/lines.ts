/** Newline-delimited JSON in both directions, bounded and with back-pressure (shapes: operations/wire.ts). */
import type { Writable } from 'node:stream';
import { ClusterError } from '../errors.ts';
import type { StreamIo } from '../operations/operation.ts';
import type { PlanRows, ServerLine } from '../operations/wire.ts';
import { wireLineBytesMax } from '../operations/wire.ts';
import { splitLines } from '../operations/wire-lines.ts';

/** Progress lines that a slow reader has not taken are dropped beyond this many bytes; data waits instead. */
const progressBufferedBytesMax = 1 << 20;

export class LineWriter {
  readonly #out: Writable;
  /** Called once, before the first byte. */
  readonly #begin: () => void;
  #isBegun = false;
  #isRefused = false;

  constructor(out: Writable, begin: () => void) {
    this.#out = out;
    this.#begin = begin;
  }

  get isBegun(): boolean {
    return this.#isBegun;
  }

  /** The call was refused in another way. An operation that goes on for a moment all the same has nobody to tell. */
  refuse(): void {
    this.#isRefused = true;
  }

  begin(): void {
    if (this.#isBegun || this.#isRefused) return;
    this.#isBegun = true;
    this.#begin();
  }

  /** Resolves when there is room for more; at once when the reader is gone. */
  async write(line: ServerLine): Promise<void> {
    if (this.#isRefused || this.#out.destroyed || this.#out.writableEnded) return;
    this.begin();
    if (this.#out.write(`${JSON.stringify(line)}\n`)) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        this.#out.off('drain', done).off('close', done);
        resolve();
      };
      this.#out.on('drain', done).on('close', done);
    });
  }

  progress(text: string, plan?: PlanRows): void {
    if (this.#out.writableLength < progressBufferedBytesMax)
      void this.write({ type: 'progress', text, ...(plan === undefined ? {} : { plan }) });
  }

  /** An empty line, where nothing waits to be read. */
  beat(): void {
    this.begin();
    if (this.#isRefused || this.#out.destroyed || this.#out.writableEnded) return;
    if (!this.#out.writableNeedDrain) this.#out.write('\n');
  }

  end(): void {
    this.begin();
    this.#out.end();
  }

  io(input: AsyncIterable<unknown>): StreamIo {
    const begin = (): void => this.begin();
    return {
      send: (data) => this.write({ type: 'data', data }),
      get input() {
        // The client sends nothing before it was told that it may: an operation that reads first would wait for ever.
        begin();
        return input;
      },
    };
  }
}

/** Splits into JSON values. Fails with INVALID for a line that is no JSON or over the limit. */
export async function* readJsonLines(source: AsyncIterable<unknown>): AsyncGenerator<unknown> {
  const reason = `a line is over ${wireLineBytesMax} bytes`;
  const tooLong = (): Error => new ClusterError('INVALID', { reason });
  for await (const line of splitLines(source, { bytesMax: wireLineBytesMax, tooLong }))
    yield parseLine(line);
}

/** No input: of calls that are one request and one stream of answers. */
export const noInput: AsyncIterable<unknown> = {
  [Symbol.asyncIterator]: () => ({ next: () => Promise.resolve({ done: true, value: undefined }) }),
};

function parseLine(line: string): unknown {
  try {
    return JSON.parse(line) as unknown;
  } catch (error) {
    throw new ClusterError('INVALID', { reason: 'a line is no JSON' }, error);
  }
}
