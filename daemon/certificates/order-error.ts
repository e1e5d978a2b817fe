/** A failed certificate order. The message is the certificate authority's own, if it gave one. */
export class OrderError extends Error {
  /**
   * The earliest time at which the certificate authority allows a retry. It is 0 for a rate limit without a time, and
   * null if there is no rate limit.
   */
  readonly notBeforeMs: number | null;

  constructor(message: string, notBeforeMs: number | null = null) {
    super(message);
    this.name = 'Refusal';
    this.notBeforeMs = notBeforeMs;
  }
}
