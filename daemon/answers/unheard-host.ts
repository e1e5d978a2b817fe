export interface UnheardHost {
  readonly host: string;
  /** Why the host returned no result, worded to follow the host's name in a sentence. */
  readonly reason: string;
  /** False if the host was not contacted because the caller is not logged in. Omitted by older releases. */
  readonly isAsked?: false;
}
