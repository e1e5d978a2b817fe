/** An order that came to nothing, in the words of the authority where it has spoken. */
export class Refusal extends Error {
  /** The authority wants no further try before this; 0: it has named no time. Null: it has not asked for patience. */
  readonly notBeforeMs: number | null;

  constructor(words: string, notBeforeMs: number | null = null) {
    super(words);
    this.name = 'Refusal';
    this.notBeforeMs = notBeforeMs;
  }
}
