/** A failed certificate order. The message is the certificate authority's own, if it gave one. */
export class Refusal extends Error {
  /**
   * The earliest time at which the certificate authority allows a retry. It is 0 for a rate limit without a time, and
   * null if there is no rate limit.
   */
  readonly notBeforeMs: number | null;

  constructor(words: string, notBeforeMs: number | null = null) {
    super(words);
    this.name = 'Refusal';
    this.notBeforeMs = notBeforeMs;
  }
}
