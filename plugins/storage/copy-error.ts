/** A failed transfer. The code and the message go to the other host, and into the storage's status. */
export class CopyError extends Error {
  readonly code: string;

  constructor(code: string, why: string) {
    super(why);
    this.name = 'CopyError';
    this.code = code;
  }
}
