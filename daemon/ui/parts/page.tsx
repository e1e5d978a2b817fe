/** The layout that pages share: headings, cards and tables. */
import { createContext, type ComponentChildren } from 'preact';
import type { Polled } from '../data/requests.ts';
import { Problem } from './status.tsx';
import { useContext } from 'preact/hooks';

interface PageHeadProps {
  readonly title: string;
  readonly of: Pick<Polled<unknown>, 'data' | 'problem'>;
  /** The filters and buttons next to the title. */
  readonly children?: ComponentChildren;
}

/** The title of a page, followed by the error or the loading message of its request. */
export function PageHead({ title, of: { data, problem }, children }: PageHeadProps) {
  return (
    <>
      <div class="over-list">
        <h1>{title}</h1>
        {children}
      </div>
      <Problem text={problem} />
      {data === null && problem === null && <p class="muted">Loading…</p>}
    </>
  );
}

interface CardProps {
  readonly title: string;
  /** The ID of the heading. */
  readonly id?: string;
  readonly class?: string;
  /** Content to show next to the heading. */
  readonly beside?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A section that is named after its heading. */
export function Card({ title, id, class: kind, beside, children }: CardProps) {
  const heading = <h2 id={id}>{title}</h2>;
  const name = id === undefined ? { 'aria-label': title } : { 'aria-labelledby': id };
  return (
    <section class={kind === undefined ? 'card' : `card ${kind}`} {...name}>
      {beside === undefined ? (
        heading
      ) : (
        <div class="over-list">
          {heading}
          {beside}
        </div>
      )}
      {children}
    </section>
  );
}

/** Takes the place of an empty list, and explains in one paragraph what it would contain. */
export function Empty({ title, children }: Pick<CardProps, 'title' | 'children'>) {
  return (
    <section class="card empty">
      <h2>{title}</h2>
      <p>{children}</p>
    </section>
  );
}

const Columns = createContext<readonly string[]>([]);

interface DataTableProps {
  /** The accessible name of the table. */
  readonly label: string;
  /** The column headings. Pass a constant, because a new array re-renders every row. */
  readonly columns: readonly string[];
  readonly class?: string;
  /** Whether the table is a card of its own. */
  readonly isCard?: boolean;
  readonly children: ComponentChildren;
}

/**
 * The table that every list uses. On narrow screens each row wraps, and its cells show their column headings as labels.
 * `style/table.css` gives the columns named Status, Details and Actions their own layout.
 */
export function DataTable({ label, columns, class: name = '', isCard, children }: DataTableProps) {
  const table = (
    <table class={`data ${name}`} aria-label={label}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column} scope="col" data-label={column}>
              {column}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        <Columns.Provider value={columns}>{children}</Columns.Provider>
      </tbody>
    </table>
  );
  return isCard === true ? <section class="card">{table}</section> : table;
}

interface RowProps {
  /** The content of each column, in order. */
  readonly cells: readonly ComponentChildren[];
  readonly class?: string;
  /** Content to show below the row, across all columns. */
  readonly expanded?: ComponentChildren;
}

export function Row({ cells, class: name, expanded }: RowProps) {
  const columns = useContext(Columns);
  return (
    <>
      <tr class={name}>
        {columns.map((column, i) => (
          <td key={column} data-label={column}>
            {cells[i] === '' ? null : cells[i]}
          </td>
        ))}
      </tr>
      {Boolean(expanded) && (
        <tr class="expanded">
          <td colSpan={columns.length}>{expanded}</td>
        </tr>
      )}
    </>
  );
}

interface ListTableProps<Item> extends Omit<DataTableProps, 'children'> {
  readonly rows: readonly Item[] | undefined;
  /** The fields that identify a row. */
  readonly by: NoInfer<keyof Item | (keyof Item)[]>;
  /** Returns the cells of a row. */
  readonly children: (row: Item) => RowProps['cells'];
}

/** A table whose rows have no state of their own. */
export function ListTable<Item>({ rows, by, children, ...table }: ListTableProps<Item>) {
  const keyOf = (row: Item) => JSON.stringify((Array.isArray(by) ? by : [by]).map((f) => row[f]));
  const lines = rows?.map((row) => <Row key={keyOf(row)} cells={children(row)} />);
  return <DataTable {...table}>{lines}</DataTable>;
}
