/**
 * Caches the rows of API responses between polls. Unchanged inputs yield the same row object, so callers do not need to
 * evaluate, compare or serialize it again. Polling a thousand services then costs time only for those that changed.
 */
interface Kept {
  readonly parts: readonly unknown[];
  readonly row: object;
}

export class RowCache {
  readonly #kept = new WeakMap<object, Kept>();

  /**
   * Returns the cached row for `of`, or builds it. The entry is dropped when `of` is garbage collected. `parts` lists
   * the row's other inputs, compared by identity. `isKept` must return false for a row that depends on anything else,
   * such as the time, so that it is rebuilt on every scan.
   */
  keep<Row extends object>(
    of: object,
    parts: readonly unknown[],
    make: () => Row,
    isKept: (row: Row) => boolean = () => true,
  ): Row {
    const known = this.#kept.get(of);
    if (known !== undefined && areSame(known.parts, parts)) return known.row as Row;
    const row = make();
    if (isKept(row)) this.#kept.set(of, { parts, row });
    else this.#kept.delete(of);
    return row;
  }
}

function areSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((part, i) => Object.is(part, b[i]));
}
