export interface UnheardHost {
  readonly host: string;
  /** Why the host returned no result, worded to follow the host's name in a sentence. */
  readonly reason: string;
}
