/**
 * Aborts a request that receives no data for too long. This is needed because a network failure such as an unplugged
 * cable does not close the connection.
 */
import { ApiError } from './api.ts';

export class IdleTimeout {
  readonly #ending = new AbortController();
  readonly #msMax: number;
  #timer: ReturnType<typeof setTimeout>;
  readonly signal: AbortSignal;

  constructor(outer: AbortSignal, msMax: number) {
    this.#msMax = msMax;
    this.signal = AbortSignal.any([outer, this.#ending.signal]);
    this.#timer = this.#wait();
  }

  heard(): void {
    clearTimeout(this.#timer);
    this.#timer = this.#wait();
  }

  end(): void {
    clearTimeout(this.#timer);
  }

  #wait(): ReturnType<typeof setTimeout> {
    return setTimeout(() => this.#ending.abort(timeoutError()), this.#msMax);
  }
}

function timeoutError(): ApiError {
  return new ApiError({
    code: 'NO_ANSWER',
    message: 'the host stopped responding, or a proxy is buffering its responses',
  });
}
