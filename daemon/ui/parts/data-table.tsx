/**
 * The table that every list uses. On narrow screens each row wraps, and its cells show their column headings as labels.
 * `style/table.css` gives the columns named Status, Details and Actions their own layout.
 */
import { createContext, type ComponentChildren } from 'preact';
import { useContext } from 'preact/hooks';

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
