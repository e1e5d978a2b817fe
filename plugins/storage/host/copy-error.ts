/** A failed transfer. Its code and message are sent to the other host and shown in the storage's status. */
export class CopyError extends Error {
  readonly code: string;

  constructor(code: string, why: string) {
    super(why);
    this.name = 'CopyError';
    this.code = code;
  }
}

export function copyFailed(why: string): CopyError {
  return new CopyError('STORAGE_COPY_FAILED', why);
}

export function notActive(why: string): CopyError {
  return new CopyError('STORAGE_NOT_ACTIVE', why);
}
