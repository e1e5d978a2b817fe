/** Gives each secret of a Compose project a unique name. */

/** Leaves room for the project's name and a number. */
const nameCharsMax = 150;

export class SecretNames {
  readonly #project: string;
  readonly #taken: Set<string>;
  readonly #assigned = new Map<string, string>();

  /** `taken` lists the names of existing secrets that the project refers to, which must not be assigned. */
  constructor(project: string, taken: Iterable<string>) {
    this.#project = project;
    this.#taken = new Set(taken);
  }

  /**
   * Assigns the name PROJECT.NAME, followed by a number if that is taken, and returns it. `key` identifies the secret:
   * a later call with the same key returns the same name.
   */
  assign(key: string, name: string): string {
    const assigned = this.#assigned.get(key) ?? this.#firstFreeName(name);
    this.#assigned.set(key, assigned);
    this.#taken.add(assigned);
    return assigned;
  }

  hasProjectPrefix(name: string): boolean {
    return name.startsWith(`${this.#project}.`);
  }

  #firstFreeName(name: string): string {
    const base = `${this.#project}.${name.replaceAll(/[^\w.-]/g, '_').slice(0, nameCharsMax)}`;
    let candidate = base;
    for (let number = 2; this.#taken.has(candidate); number++) candidate = `${base}.${number}`;
    return candidate;
  }
}
