/**
 * Reads and writes newline-delimited JSON with size limits and backpressure. The message types are in
 * operations/wire.ts.
 */
import type { Writable } from 'node:stream';
import { ClusterError, invalid } from '../base/errors.ts';
import type { StreamIo } from '../operations/operation.ts';
import {
  progressCodeOf,
  wireLineBytesMax,
  type PlanRows,
  type ServerLine,
} from '../answers/wire.ts';
import { splitLines, noInput, untilDrained, parseJson } from '../operations/wire-lines.ts';
import { toWireError } from '../operations/wire-error.ts';

/**
 * Progress lines are dropped once a slow client has this many unread bytes. Data lines are never dropped; the writer
 * waits for the client instead.
 */
const progressBufferedBytesMax = 1 << 20;

export class LineWriter {
  readonly #out: Writable;
  /** Called once, before the first byte is written. */
  readonly #begin: () => void;
  #isBegun = false;
  #isRefused = false;

  constructor(out: Writable, begin: () => void) {
    this.#out = out;
    this.#begin = begin;
  }

  /**
   * Sends the result or the error of a call as the last line, and ends the stream. Rejects if the call fails before the
   * first line, so that the caller can send a normal HTTP error. Further output is then discarded, since the operation
   * may still write briefly afterward.
   */
  async finish(run: () => Promise<unknown>): Promise<void> {
    try {
      await this.write({ type: 'result', data: (await run()) ?? null });
    } catch (error) {
      this.#isRefused = !this.#isBegun;
      if (this.#isRefused) throw error;
      await this.write({ type: 'error', error: toWireError(error) });
    }
    this.begin();
    this.#out.end();
  }

  begin(): void {
    if (this.#isBegun || this.#isRefused) return;
    this.#isBegun = true;
    this.#begin();
  }

  /** Writes a line and resolves when the stream can accept more, or immediately if the client has disconnected. */
  async write(line: ServerLine): Promise<void> {
    if (this.#isRefused || this.#out.destroyed || this.#out.writableEnded) return;
    this.begin();
    if (!this.#out.write(`${JSON.stringify(line)}\n`)) await untilDrained(this.#out);
  }

  progress(text: string, plan?: PlanRows, code = progressCodeOf(text)): void {
    if (this.#out.writableLength >= progressBufferedBytesMax) return;
    void this.write({ type: 'progress', text, ...(plan && { plan }), ...(code && { code }) });
  }

  /** Sends an empty line as a heartbeat, unless earlier output is still waiting to be read. */
  beat(): void {
    this.begin();
    if (this.#isRefused || this.#out.destroyed || this.#out.writableEnded) return;
    if (!this.#out.writableNeedDrain) this.#out.write('\n');
  }

  /** Returns the operation's side of the stream. `input` is omitted for calls that only stream their response. */
  io(input?: AsyncIterable<unknown>): StreamIo {
    const begin = (): void => this.begin();
    return {
      send: (data) => this.write({ type: 'data', data }),
      get input() {
        if (input === undefined) return noInput;
        // Send the response headers now. The client sends no input until it receives them, so an operation that reads
        // before it writes would wait forever.
        begin();
        return input;
      },
    };
  }
}

/** Parses a stream of JSON lines. Throws INVALID for a line that is not valid JSON or is too long. */
export async function* readJsonLines(source: AsyncIterable<unknown>): AsyncGenerator<unknown> {
  const reason = `an input line exceeds the limit of ${wireLineBytesMax} bytes`;
  const tooLong = (): Error => invalid(reason);
  for await (const line of splitLines(source, { bytesMax: wireLineBytesMax, tooLong }))
    yield parseJson(line, 'an input line is not valid JSON');
}

/** The reason with which a call is aborted when its client goes away. */
export function disconnectedError(): ClusterError {
  const todo = 'the client disconnected';
  return new ClusterError('TIMED_OUT', { what: 'the request', seconds: 0, todo });
}
