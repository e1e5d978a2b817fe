/**
 * Markers stand for secret text while a Compose file is read. Reading the file once with the values and once with
 * markers shows exactly where each variable ends up, even if its value is a common word.
 */

/** Markers are delimited by private-use characters, which command splitting and merging leave alone. */
const marker = /(\uE000\d+\uE001)/;

interface MarkedText {
  /** The variable's name, or SERVICE.NAME for text that was found in a service. */
  readonly name: string;
  readonly isVariable: boolean;
  /** The value. It contains a marker if this client does not have all of it. */
  readonly text: string;
}

export class Markers {
  readonly #texts = new Map<string, MarkedText>();
  readonly #known = new Map<string, string>();

  /** Returns the marker for a text. A null text stands for a value that only the cluster has. */
  add(name: string, text: string | null, { isVariable = false } = {}): string {
    const key = JSON.stringify([name, text, isVariable]);
    const made = this.#known.get(key) ?? `\uE000${this.#texts.size}\uE001`;
    this.#known.set(key, made);
    this.#texts.set(made, { name, isVariable, text: text ?? made });
    return made;
  }

  get(text: string): MarkedText | undefined {
    return this.#texts.get(text);
  }

  all(): readonly MarkedText[] {
    return [...this.#texts.values()];
  }

  /** Rewrites the markers in a text with `ofMarker`, and the text between them with `ofText`. */
  replace(
    text: string,
    ofMarker: (marked: MarkedText, marker: string) => string,
    ofText = (part: string): string => part,
  ): string {
    const parts = text.split(marker).map((part) => {
      const marked = this.#texts.get(part);
      return marked === undefined ? ofText(part) : ofMarker(marked, part);
    });
    return parts.join('');
  }

  /** Puts the values back. */
  resolve(text: string): string {
    return this.replace(text, (marked) => marked.text);
  }

  in(text: string): readonly string[] {
    return text.split(marker).filter((part) => this.#texts.has(part));
  }

  /** Whether a text contains a marker. For resolved text, this means that a value is missing. */
  areIn(text: string): boolean {
    return this.in(text).length > 0;
  }
}
