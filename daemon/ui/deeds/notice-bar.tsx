/** Shows the result of the most recent action, with an Undo button if it can be undone. */
import x from 'icon:x';
import { useEffect, useRef } from 'preact/hooks';
import { Icon } from '../parts/icon.tsx';
import { Sign } from '../parts/sign.tsx';
import { notice } from './deed.ts';
import type { Notice } from './deed.ts';
import { endSoon } from './notice-end.ts';
import { UndoNow } from './undo.tsx';

export function NoticeBar() {
  const said = notice.value;
  const element = useRef<HTMLDivElement>(null);
  const isHeld = (): boolean =>
    document.hidden || element.current?.matches(':hover, :focus-within') === true;
  useEffect(() => (said === null ? undefined : endSoon(said, isHeld)), [said]);
  return (
    <div ref={element} class={said === null ? 'notice none' : 'notice'} role="status">
      {said !== null && <Said {...said} />}
    </div>
  );
}

function Said({ text, hash, isProblem }: Notice) {
  return (
    <>
      <Sign tone={isProblem === true ? 'bad' : 'ok'} />
      <p>{text}</p>
      <div class="buttons">
        {hash !== null && <UndoNow hash={hash} what={text} />}
        <button
          type="button"
          class="plain"
          aria-label="Close"
          onClick={() => (notice.value = null)}
        >
          <Icon shapes={x} />
        </button>
      </div>
    </>
  );
}
