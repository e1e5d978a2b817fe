/** The Undo button for a configuration change. It is shown only if the change can be undone. */
import undo from 'icon:undo-2';
import type { HistoryRow } from '../../operations/history/history-answers.ts';
import { useAnswer } from '../data/requests.ts';
import { Icon } from '../parts/icon.tsx';
import { isUndoable, type Action } from './action.ts';
import { ActionButton } from '../parts/buttons.tsx';

interface UndoProps {
  readonly edit: HistoryRow;
  /** The description of the change for the dialog title. */
  readonly what?: string;
}

export function Undo({ edit, what = edit.message }: UndoProps) {
  if (!isUndoable(edit)) return null;
  const action: Action = {
    title: `Undo: ${what}`,
    call: 'history/undo',
    params: { hash: edit.hash },
    word: 'Undo',
    done: `Reverted: ${what}`,
  };
  return (
    <ActionButton of={action}>
      <Icon shapes={undo} />
      Undo
    </ActionButton>
  );
}

/**
 * How many recent changes to search for the user's own change. It may not be the newest, because other operators can
 * make changes at the same time.
 */
const newestAsked = 10;

/** The Undo button for a change that was just made, which is looked up by its hash. */
export function UndoNow({ hash, what }: { readonly hash: string; readonly what: string }) {
  const asked = { values: true, max: newestAsked };
  const { answer } = useAnswer('history/ls', asked, hash);
  const edit = answer.value?.find((row) => row.hash === hash);
  return edit === undefined ? null : <Undo edit={edit} what={what} />;
}
