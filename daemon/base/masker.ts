/** Replaces the values of secrets in a program's output. No side effects. */

/** Shorter values are not masked, because they would blank out parts of most words and numbers. */
const valueBytesMin = 4;
/** The short lines of a longer value are mostly the syntax of a file, such as 'data:' or 'true'. */
const lineCharsMin = 8;
const replacement = '***';

/** Returns a value and each of its lines, as they are and as they appear in JSON and in URLs. */
function formsOf(value: string): readonly string[] {
  const [whole = '', ...lines] = [value, ...value.split(/[\r\n]+/)].map((part) =>
    part.trim().toWellFormed(),
  );
  return [whole, ...lines.filter((line) => line.length >= lineCharsMin)]
    .filter((part) => Buffer.byteLength(part) >= valueBytesMin)
    .flatMap((part) =>
      part.includes('\n')
        ? part
        : [part, JSON.stringify(part).slice(1, -1), encodeURIComponent(part)],
    );
}

/** It works on bytes, held in Latin-1 strings, so that output in any encoding passes through unchanged. */
export class Masker {
  /** The texts to mask by their first bytes, longest first. One pattern for the whole texts could be too large. */
  readonly #byStart: ReadonlyMap<string, readonly string[]>;
  readonly #starts: RegExp;
  readonly #lineBytesMax: number;

  constructor(values: readonly string[]) {
    const forms = [...new Set(values.flatMap(formsOf))]
      .map((form) => Buffer.from(form).toString('latin1'))
      .toSorted((a, b) => b.length - a.length);
    this.#byStart = Map.groupBy(forms, (form) => form.slice(0, valueBytesMin));
    const escaped = [...this.#byStart.keys()].map((start) =>
      Buffer.from(start, 'latin1')
        .toString('hex')
        .replaceAll(/../g, String.raw`\x$&`),
    );
    this.#starts = new RegExp(escaped.join('|') || '(?!)', 'g');
    this.#lineBytesMax = forms.find((form) => !form.includes('\n'))?.length ?? 0;
  }

  mask(text: string): string {
    return this.maskBytes(Buffer.from(text), true).masked.toString();
  }

  /**
   * Unless the output is complete, its end could be the start of a value. That part is returned as `rest`, to be passed
   * in again with the bytes that follow, or dropped.
   */
  maskBytes(
    bytes: Buffer,
    isComplete: boolean,
  ): { readonly masked: Buffer; readonly rest: Buffer } {
    const text = bytes.toString('latin1');
    const safeEnd = isComplete
      ? text.length
      : Math.max(text.lastIndexOf('\n') + 1, text.length - this.#lineBytesMax);
    let [masked, done] = ['', 0];
    for (let from = 0; ;) {
      this.#starts.lastIndex = from;
      const found = this.#starts.exec(text);
      if (found === null || found.index >= Math.max(safeEnd, done)) break;
      const { index } = found;
      const form = this.#byStart.get(found[0])!.find((one) => text.startsWith(one, index));
      // Advance by only one byte, because values may overlap.
      from = index + 1;
      if (form === undefined) continue;
      if (index >= done) masked += text.slice(done, index) + replacement;
      done = Math.max(done, index + form.length);
    }
    const end = Math.max(safeEnd, done);
    const all = Buffer.from(masked + text.slice(done, end), 'latin1');
    return { masked: all, rest: bytes.subarray(end) };
  }
}
