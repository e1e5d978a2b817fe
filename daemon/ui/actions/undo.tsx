/** The Undo button for a configuration change that can be undone, and the notification that offers it. */
import { useEffect, useRef } from 'preact/hooks';
import undo from 'icon:undo-2';
import type { HistoryRow } from '../../answers/history.ts';
import { useAnswer } from '../data/requests.ts';
import { Icon } from '../parts/icon.tsx';
import { isUndoable, type Action, actionNotice, scheduleDismissal } from './action.ts';
import { ActionButton, CloseButton } from '../parts/buttons.tsx';
import { StatusIcon } from '../parts/status.tsx';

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
function UndoNow({ hash, what }: { readonly hash: string; readonly what: string }) {
  const asked = { values: true, max: newestAsked };
  const { answer } = useAnswer('history/ls', asked, hash);
  const edit = answer.value?.find((row) => row.hash === hash);
  return edit === undefined ? null : <Undo edit={edit} what={what} />;
}

/** Shows the result of the most recent action, with an Undo button if it can be undone. */
export function NoticeBar() {
  const shown = actionNotice.value;
  const element = useRef<HTMLDivElement>(null);
  const isHeld = (): boolean =>
    document.hidden || element.current?.matches(':hover, :focus-within') === true;
  useEffect(() => (shown === null ? undefined : scheduleDismissal(shown, isHeld)), [shown]);
  return (
    <div ref={element} class={shown === null ? 'notice none' : 'notice'} role="status">
      {shown !== null && (
        <>
          <StatusIcon tone={shown.isProblem === true ? 'bad' : 'ok'} />
          <p>{shown.text}</p>
          <div class="buttons">
            {shown.hash !== null && <UndoNow hash={shown.hash} what={shown.text} />}
            <CloseButton onClick={() => (actionNotice.value = null)} />
          </div>
        </>
      )}
    </div>
  );
}
