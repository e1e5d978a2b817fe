/**
 * Buffers the input of a bidirectional call, which arrives in separate HTTP requests. Requests are numbered from 0
 * because they can arrive out of order or be retried after a lost response. Input is delivered in order and exactly
 * once.
 */
import { ClusterError } from '../base/errors.ts';
import type { ClientLine } from '../answers/wire.ts';
import type { Clock } from '../base/ports.ts';

/**
 * Maximum amount of buffered input that the operation has not read yet. Above this limit, responses to input requests
 * are delayed until the buffer drains, which slows the client down.
 */
const heldCharsMax = 64 << 10;
/** Maximum number of requests that can wait for buffer space or for an earlier request. */
const waitingMax = 8;
/** How long an out-of-order request waits for the one before it. */
const orderMsMax = 5_000;

export class CallInput implements AsyncIterable<ClientLine> {
  readonly #clock: Clock;
  readonly #lines: { readonly line: ClientLine; readonly chars: number }[] = [];
  /** Resolved and replaced whenever the state changes. */
  #change = Promise.withResolvers<void>();
  #chars = 0;
  /** The sequence number of the next expected request. */
  #next = 0;
  #waiting = 0;
  #isOver = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Adds input and resolves once the client may send more. Throws BUSY if too many requests are waiting, or CONFLICT if
   * the preceding request does not arrive.
   */
  async take(seq: number, lines: readonly ClientLine[]): Promise<void> {
    if (this.#waiting >= waitingMax)
      throw new ClusterError('BUSY', { max: waitingMax, what: 'input requests for this call' });
    this.#waiting++;
    try {
      await this.#waitForSequence(seq);
      // A lower sequence number is a retry of input that was already accepted, so ignore it.
      if (seq === this.#next) this.#add(lines);
      while (this.#chars > heldCharsMax && !this.#isOver) await this.#change.promise;
    } finally {
      this.#waiting--;
    }
  }

  /** Marks the call as finished and releases all waiting requests. */
  end(): void {
    this.#isOver = true;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ClientLine> {
    while (!this.#isOver) {
      const first = this.#lines.shift();
      if (first === undefined) {
        await this.#change.promise;
        continue;
      }
      this.#chars -= first.chars;
      this.#wake();
      yield first.line;
    }
  }

  #add(lines: readonly ClientLine[]): void {
    this.#next++;
    for (const line of lines) {
      const chars = JSON.stringify(line).length;
      this.#lines.push({ line, chars });
      this.#chars += chars;
    }
    this.#wake();
  }

  async #waitForSequence(seq: number): Promise<void> {
    let isLate = false;
    const timer = this.#clock.setTimer(orderMsMax, () => {
      isLate = true;
      this.#wake();
    });
    while (seq > this.#next && !isLate && !this.#isOver) await this.#change.promise;
    timer.cancel();
    if (seq <= this.#next || this.#isOver) return;
    throw new ClusterError('CONFLICT', {
      reason: `received input request number ${seq} for this call, but number ${this.#next} is missing`,
      todo: `send input request number ${this.#next} first`,
      next: this.#next,
    });
  }

  #wake(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}
