/**
 * Lists configuration changes, newest first, with their old and new values and an Undo button. The list reloads after
 * every change.
 */
import { count } from '../../../crdt/listed.ts';
import type { HistoryRow } from '../../answers/history.ts';
import { Undo } from '../actions/undo.tsx';
import { useAnswer } from '../data/requests.ts';
import { cluster } from '../data/store.ts';
import { Clock } from './age.tsx';
import { formatChanges } from './format-changes.ts';
import { Paragraphs, Problem } from './status.tsx';
import { capitalizeMessage } from './format.ts';
import { Table } from './page.tsx';

const editsShown = 20;
const changesShown = 3;

interface EditsProps {
  /** The object whose changes to list, such as 'service mail'. Omit it to list all changes. */
  readonly object?: string;
  readonly max?: number;
}

export function Edits({ object, max = editsShown }: EditsProps) {
  const asked = { values: true, max, ...(object === undefined ? {} : { object }) };
  const { answer: rows, problem } = useAnswer('history/ls', asked, cluster()?.newestEdit ?? null);
  if (problem.value !== null) return <Problem text={problem.value} />;
  if (rows.value === null) return <p class="muted">Loading…</p>;
  return (
    <Table label="Edits" class="edits" rows={rows.value} by="hash" empty="No edits yet.">
      {editCells}
    </Table>
  );
}

function editCells(row: HistoryRow) {
  return {
    Time: <Clock of={row.at} />,
    Source: <b>{row.operator}</b>,
    Details: [capitalizeMessage(row.message), <ChangedFields edit={row} />],
    Actions: <Undo edit={row} />,
  };
}

/** Lists the first fields of a configuration change with their old and new values, and counts the others. */
export function ChangedFields({ edit: { changes = [], more = 0 } }: { readonly edit: HistoryRow }) {
  const words = formatChanges(changes);
  const shown = words.slice(0, changesShown);
  const left = words.length - shown.length + more;
  if (left > 0) shown.push(`and ${count(left, 'more field')}`);
  return <Paragraphs texts={shown} class="muted" />;
}
