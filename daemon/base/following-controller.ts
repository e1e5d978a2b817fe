/**
 * An abort controller that is also aborted with another signal, until it is detached. For frequent operations, it is
 * much cheaper than `AbortSignal.any`, whose weak references last until a full garbage collection.
 */
export class FollowingController extends AbortController {
  readonly #source: AbortSignal;
  readonly #follow = (): void => this.abort(this.#source.reason);

  constructor(source: AbortSignal) {
    super();
    this.#source = source;
    if (source.aborted) this.#follow();
    else source.addEventListener('abort', this.#follow);
  }

  detach(): void {
    this.#source.removeEventListener('abort', this.#follow);
  }
}
