/**
 * Stores one kind of live data, such as hosts or services. Each row is a separate reactive signal, so a component that
 * shows one row re-renders only when that row changes.
 */
import { signal, type Signal } from '@preact/signals';
import { dependOn } from './depend-on.ts';

export class Table<Row> {
  readonly #rows = new Map<string, Signal<Row | undefined>>();
  readonly #change = signal(0);
  #all: readonly Row[] | null = null;

  /** Returns the row with this ID, or undefined if it does not exist. */
  row(id: string): Row | undefined {
    return this.#signal(id).value;
  }

  /** Returns all rows in insertion order. A component that calls this re-renders on every change to the table. */
  all(): readonly Row[] {
    dependOn(this.#change);
    this.#all ??= [...this.#rows.values()].flatMap((row) => row.peek() ?? []);
    return this.#all;
  }

  /**
   * Applies an update to the table. If `isWhole` is true, rows that are not in `set` are removed. All tables are
   * updated in one batch, so components see a consistent state.
   */
  take(set: Readonly<Record<string, Row>>, gone: readonly string[], isWhole: boolean): void {
    const over = isWhole ? [...this.#rows.keys()].filter((id) => !Object.hasOwn(set, id)) : gone;
    for (const id of over) this.#drop(id);
    for (const [id, row] of Object.entries(set)) this.#signal(id).value = row;
    this.#all = null;
    this.#change.value++;
  }

  /**
   * Removes a row and its signal, so that short-lived rows such as events do not leak memory. Components that show the
   * row re-render.
   */
  #drop(id: string): void {
    const row = this.#rows.get(id);
    // Keep the signal of a row that does not exist yet, because a component may be waiting for it.
    if (row?.peek() === undefined) return;
    this.#rows.delete(id);
    row.value = undefined;
  }

  #signal(id: string): Signal<Row | undefined> {
    if (!this.#rows.has(id)) this.#rows.set(id, signal<Row | undefined>(undefined));
    return this.#rows.get(id)!;
  }
}
