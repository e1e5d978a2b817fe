/** Applies the names that the user gave with `--secret` and `--plain`. */

export type SecretChoice = 'secret' | 'plain';

export class SecretChoices {
  readonly #secret: readonly string[];
  readonly #plain: readonly string[];
  readonly #matched = new Set<string>();

  constructor(secret: readonly string[], plain: readonly string[]) {
    this.#secret = secret;
    this.#plain = plain;
  }

  /** The given names that apply to something in the project. Any other given name is probably mistyped. */
  get matched(): ReadonlySet<string> {
    return this.#matched;
  }

  /** Records that the project has something with these names. See `matched`. */
  recordNames(names: readonly string[]): void {
    for (const name of names) if (this.#isGiven(name)) this.#matched.add(name);
  }

  /**
   * Returns the user's choice for something that has several names, of which the most specific comes first. Returns null
   * if the user left it to Trellis to guess.
   */
  choiceFor(names: readonly string[]): SecretChoice | null {
    const given = names.find((name) => this.#isGiven(name));
    if (given === undefined) return this.#plain.includes('*') ? 'plain' : null;
    return this.#secret.includes(given) ? 'secret' : 'plain';
  }

  #isGiven(name: string): boolean {
    return this.#secret.includes(name) || this.#plain.includes(name);
  }
}
