/** A failed certificate order. The error message comes from the certificate authority, if it sent one. */
export class OrderError extends Error {
  /**
   * The earliest time at which the certificate authority allows a retry. It is 0 if the order was rate limited but no
   * retry time was given, and null if it was not rate limited.
   */
  readonly notBeforeMs: number | null;

  constructor(message: string, notBeforeMs: number | null = null) {
    super(message);
    this.name = 'Refusal';
    this.notBeforeMs = notBeforeMs;
  }
}

/** An order that the certificate authority itself rejected. */
export class AuthorityError extends OrderError {}
