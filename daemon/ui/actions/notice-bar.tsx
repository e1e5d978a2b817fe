/** Shows the result of the most recent action, with an Undo button if it can be undone. */
import { useEffect, useRef } from 'preact/hooks';
import { StatusIcon } from '../parts/status.tsx';
import { notice, scheduleDismissal, type Notice } from './action.ts';
import { UndoNow } from './undo.tsx';
import { CloseButton } from '../parts/buttons.tsx';

export function NoticeBar() {
  const shown = notice.value;
  const element = useRef<HTMLDivElement>(null);
  const isHeld = (): boolean =>
    document.hidden || element.current?.matches(':hover, :focus-within') === true;
  useEffect(() => (shown === null ? undefined : scheduleDismissal(shown, isHeld)), [shown]);
  return (
    <div ref={element} class={shown === null ? 'notice none' : 'notice'} role="status">
      {shown !== null && <NoticeContent {...shown} />}
    </div>
  );
}

function NoticeContent({ text, hash, isProblem }: Notice) {
  return (
    <>
      <StatusIcon tone={isProblem === true ? 'bad' : 'ok'} />
      <p>{text}</p>
      <div class="buttons">
        {hash !== null && <UndoNow hash={hash} what={text} />}
        <CloseButton onClick={() => (notice.value = null)} />
      </div>
    </>
  );
}
