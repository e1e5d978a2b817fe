/** The layout that pages share: headings, cards and tables. */
import { createContext, type ComponentChildren } from 'preact';
import { Problem } from './status.tsx';
import { useContext, useRef } from 'preact/hooks';
import type { Loaded } from '../data/requests.ts';
import { signal, type Signal } from '@preact/signals';
import { at } from '../route.ts';
import { useLinkTarget } from './links.tsx';

interface PageHeadProps {
  readonly title: string;
  /** The section that the page belongs to. The title links back to it. */
  readonly under?: 'Hosts' | 'Services' | 'Projects';
  readonly of?: Loaded<unknown>;
  /** Set if the page is shown as a section of a project's page. */
  readonly isSection?: boolean;
  /** The filters and buttons next to the title. */
  readonly children?: ComponentChildren;
}

/** The title of a page, followed by the error or the loading message of its request. */
export function PageHead({ title, under, of, isSection, children }: PageHeadProps) {
  const Heading = isSection === true ? 'h2' : 'h1';
  return (
    <>
      <div class="over-list">
        <Heading>
          {under && <a href={at([under.toLowerCase()])}>{under}</a>}
          {under ? ` / ${title}` : title}
        </Heading>
        {children}
      </div>
      {of && <Problem text={of.problem} />}
      {of?.data === null && of.problem === null && <p class="muted">Loading…</p>}
    </>
  );
}

interface CardProps {
  readonly title: string;
  /** The ID of the heading. A URL with '?to=ID' focuses the card. */
  readonly id?: string;
  readonly class?: string;
  /** Content to show next to the heading. */
  readonly beside?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A section that is named after its heading. */
export function Card({ title, id, class: kind, beside, children }: CardProps) {
  const target = useLinkTarget(id);
  const heading = <h2 id={id}>{title}</h2>;
  const name = id === undefined ? { 'aria-label': title } : { 'aria-labelledby': id };
  return (
    <section class={kind === undefined ? 'card' : `card ${kind}`} {...name} {...target}>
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

/** A list that is a page of its own, or a card if it is limited to one project. */
export function PageOrCard({
  project,
  buttons,
  children,
  ...head
}: PageHeadProps & { readonly project: string | undefined; readonly buttons?: ComponentChildren }) {
  const heading = (
    <PageHead {...head} isSection={project !== undefined}>
      {buttons}
    </PageHead>
  );
  return (
    <>
      {project === undefined && heading}
      <section class="card about" aria-label={head.title}>
        {project !== undefined && heading}
        {children}
      </section>
    </>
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
  readonly children: (row: Item) => RowProps['cells'];
}

/** A table with fixed columns, which shows its headings even if it has no rows. */
export function ListTable<Item>({ rows, by, children, ...table }: ListTableProps<Item>) {
  const lines = rows?.map((row) => <Row key={keyOf(row, by)} cells={children(row)} />);
  return <DataTable {...table}>{lines}</DataTable>;
}

/** The cells of a row by column heading. `expanded` is not a column: it is shown below the row while that is open. */
type Cells = Readonly<Record<string, ComponentChildren>>;

interface TableProps<Item> extends Pick<DataTableProps, 'label' | 'class' | 'isCard'> {
  /** Nothing is shown until the rows have loaded. */
  readonly rows: readonly Item[] | null | undefined;
  /** The fields that identify a row. Without them, its position does. */
  readonly by?: NoInfer<keyof Item | (keyof Item)[]>;
  /** The message to show instead of a table without rows. */
  readonly empty?: string;
  /** Rows beyond this number are only counted. */
  readonly max?: number;
  /** The full number of rows, if the host has left some out. */
  readonly total?: number;
  readonly children: (row: Item, isOpen: Signal<boolean>) => Cells;
}

/** A table that takes its column headings from the cells of its rows. */
export function Table<Item>({ rows, by, empty, max, total, children, ...table }: TableProps<Item>) {
  const opened = useRef(new Map<string, Signal<boolean>>());
  const lines = (rows ?? []).slice(0, max).map((row, i) => {
    const key = by === undefined ? String(i) : keyOf(row, by);
    const isOpen = opened.current.get(key) ?? signal(false);
    const { expanded, ...cells } = children(row, isOpen);
    return { key, isOpen, expanded, cells };
  });
  opened.current = new Map(lines.map(({ key, isOpen }) => [key, isOpen]));
  if (lines[0] === undefined) return rows && empty ? <p class="muted">{empty}</p> : null;
  const omitted = (total ?? rows?.length ?? 0) - lines.length;
  return (
    <>
      <DataTable {...table} columns={Object.keys(lines[0].cells)}>
        {lines.map(({ key, isOpen, expanded, cells }) => (
          <Row key={key} cells={Object.values(cells)} expanded={isOpen.value && expanded} />
        ))}
      </DataTable>
      {omitted > 0 && <p class="muted">{omitted} more not shown</p>}
    </>
  );
}

function keyOf<Item>(row: Item, by: keyof Item | (keyof Item)[]): string {
  return JSON.stringify((Array.isArray(by) ? by : [by]).map((field) => row[field]));
}

/** The content of a cell, with a smaller line below it unless `note` is empty. */
export function withNote(main: ComponentChildren, note: ComponentChildren) {
  return [main, Boolean(note) && <small>{note}</small>];
}
