/**
 * Sends terminal input to a running call, one request at a time and in order. A request whose response is lost is
 * resent with the same sequence number, so the host applies it only once.
 */
import type { CallInputBody, ClientLine } from '../../answers/wire.ts';
import { base64 } from '../data/bytes.ts';

/** Maximum input per request, which keeps each request below the API's limit of 128 KiB. */
const requestCharsMax = 90_000;
const requestLinesMax = 500;
/** The maximum amount of unsent input. A larger paste is rejected. */
const heldCharsMax = 4 << 20;
const pauseMs = 500;

export interface InputOptions {
  /**
   * Sends one request. If the host does not respond, rejects with an error that `isPassing` classifies as temporary, so
   * that the request is retried.
   */
  readonly send: (body: CallInputBody) => Promise<unknown>;
  readonly isPassing: (error: unknown) => boolean;
  readonly wait: (ms: number) => Promise<void>;
}

export class ShellInput {
  readonly #options: InputOptions;
  #lines: ClientLine[] = [];
  #chars = 0;
  #seq = 0;
  #isSending = false;
  #isOver = false;

  constructor(options: InputOptions) {
    this.#options = options;
  }

  /** Queues text for sending. Returns false, and queues nothing, if the text is too large. */
  type(text: string): boolean {
    const bytes = new TextEncoder().encode(text);
    if (this.#chars + bytes.length * 2 > heldCharsMax) return false;
    for (let at = 0; at < bytes.length; at += requestCharsMax / 2)
      this.#push({ type: 'input', bytes: base64(bytes.subarray(at, at + requestCharsMax / 2)) });
    return true;
  }

  resize(columns: number, rows: number): void {
    // Only the most recent terminal size needs to be sent.
    this.#lines = this.#lines.filter(({ type }) => type !== 'resize');
    this.#push({ type: 'resize', columns, rows });
  }

  /** Discards unsent input after the call has ended. */
  end(): void {
    this.#isOver = true;
    this.#lines = [];
  }

  #push(line: ClientLine): void {
    if (this.#isOver) return;
    this.#lines.push(line);
    this.#chars += charsOf(line);
    if (!this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#lines.length > 0) {
      const lines = this.#next();
      await this.#sendOne({ seq: this.#seq++, lines });
    }
    this.#isSending = false;
  }

  #next(): readonly ClientLine[] {
    let [count, chars] = [0, 0];
    do chars += charsOf(this.#lines[count++]);
    while (
      count < Math.min(this.#lines.length, requestLinesMax) &&
      chars + charsOf(this.#lines[count]) <= requestCharsMax
    );
    this.#chars -= chars;
    return this.#lines.splice(0, count);
  }

  async #sendOne(body: CallInputBody): Promise<void> {
    while (!this.#isOver) {
      try {
        await this.#options.send(body);
        return;
      } catch (error) {
        // Stop sending input after a permanent error. It need not be shown here, because the shell's output stream
        // reports why the session ended.
        if (!this.#options.isPassing(error)) return this.end();
        await this.#options.wait(pauseMs);
      }
    }
  }
}

function charsOf(line: ClientLine | undefined): number {
  return line?.type === 'input' ? line.bytes.length : 0;
}
