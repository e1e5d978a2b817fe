/**
 * Aborts a request that receives no data for too long. This is needed because a network failure such as an unplugged
 * cable does not close the connection.
 */
import { ApiError } from './api.ts';

export class IdleTimeout {
  readonly #ending = new AbortController();
  readonly #msMax: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly signal: AbortSignal;

  constructor(outer: AbortSignal, msMax: number) {
    this.#msMax = msMax;
    this.signal = AbortSignal.any([outer, this.#ending.signal]);
    this.heard();
  }

  heard(): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#ending.abort(timeoutError()), this.#msMax);
  }

  end(): void {
    clearTimeout(this.#timer);
  }
}

function timeoutError(): ApiError {
  return new ApiError({
    code: 'NO_ANSWER',
    message: 'the host stopped responding, or a proxy is buffering its responses',
  });
}
