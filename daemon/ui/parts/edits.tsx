/**
 * Lists configuration changes, newest first, with their old and new values and an Undo button. The list reloads after
 * every change.
 */
import { count } from '../../../crdt/listed.ts';
import type { HistoryRow } from '../../operations/history/history-answers.ts';
import { Undo } from '../actions/undo.tsx';
import { useAnswer, type Answered } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { Clock } from './age.tsx';
import { DataTable, Row } from './page.tsx';
import { formatChanges } from './format-changes.ts';
import { Problem } from './status.tsx';
import { capitalizeMessage } from './format.ts';

const editsShown = 20;
const changesShown = 3;

export const editColumns = ['Time', 'Source', 'Details', 'Actions'];

interface EditsProps {
  /** The object whose changes to list, such as 'service mail'. Omit it to list all changes. */
  readonly object?: string;
  readonly max?: number;
}

export function useEdits(max: number, object?: string): Answered<readonly HistoryRow[]> {
  const asked = { values: true, max, ...(object === undefined ? {} : { object }) };
  return useAnswer('history/ls', asked, cluster()?.newestEdit ?? null);
}

export function Edits({ object, max = editsShown }: EditsProps) {
  const { answer: rows, problem } = useEdits(max, object);
  if (problem.value !== null) return <Problem text={problem.value} />;
  if (rows.value === null) return <p class="muted">Loading…</p>;
  if (rows.value.length === 0) return <p class="muted">No changes yet.</p>;
  return (
    <DataTable label="Changes" columns={editColumns} class="edits">
      {rows.value.map((row) => (
        <EditRow key={row.hash} row={row} />
      ))}
    </DataTable>
  );
}

export function EditRow({ row }: { readonly row: HistoryRow }) {
  const { operator, at, message, changes = [], more = 0 } = row;
  const words = formatChanges(changes);
  const shown = words.slice(0, changesShown);
  const left = words.length - shown.length + more;
  return (
    <Row
      cells={[
        <Clock of={at} />,
        <b>{operator}</b>,
        <>
          {capitalizeMessage(message)}
          {shown.map((text) => (
            <p key={text} class="muted">
              {text}
            </p>
          ))}
          {left > 0 && <p class="muted">and {count(left, 'more field')}</p>}
        </>,
        <Undo edit={row} />,
      ]}
    />
  );
}
