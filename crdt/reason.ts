/** Why something failed or is waiting. Code acts on `code` and `details`; `text` is only for people. */
export interface Reason<Code extends string = string> {
  readonly code: Code;
  readonly text: string;
  readonly details?: Readonly<Record<string, string>>;
}
