/** A drop-down menu for rarely used actions or for a choice between several targets. */
import ellipsis from 'icon:ellipsis';
import { useRef } from 'preact/hooks';
import { Icon } from './icon.tsx';
import { Button } from './buttons.tsx';
import { confirmAction, type Action } from '../actions/action.ts';

export interface MenuEntry {
  readonly word: string;
  /** If set, the entry is disabled and this reason is shown below its label. */
  readonly not?: string | undefined;
  /** A callback, or an action to confirm. */
  readonly act: (() => void) | Action;
}

interface MenuProps {
  /** The accessible name of the menu button, which tells screen reader users what the menu applies to. */
  readonly label: string;
  /** The button text. Defaults to an ellipsis icon. */
  readonly word?: string;
  /** If set, the reason why the whole menu is disabled. */
  readonly not?: string | undefined;
  readonly entries: readonly MenuEntry[];
}

export function Menu({ label, word: shown, not: whyNot, entries }: MenuProps) {
  const element = useRef<HTMLDetailsElement>(null);
  const close = (): void => element.current?.removeAttribute('open');
  if (whyNot !== undefined) return <Button not={whyNot}>{shown}</Button>;
  return (
    <details
      class="menu"
      ref={element}
      onKeyDown={(event) => {
        if (event.key !== 'Escape') return;
        close();
        element.current?.querySelector('summary')?.focus();
      }}
      onFocusOut={(event) => {
        if (!element.current?.contains(event.relatedTarget as Node | null)) close();
      }}
    >
      <summary class="button" aria-label={label}>
        {shown ?? <Icon shapes={ellipsis} />}
      </summary>
      <ul>
        {entries.map(({ word, not, act }) => (
          <li key={word}>
            <Button
              disabled={not !== undefined}
              onClick={() => {
                close();
                // Focus the menu button, so that a dialog opened by this entry returns the focus to a visible element.
                element.current?.querySelector('summary')?.focus();
                if (typeof act === 'function') act();
                else confirmAction(act);
              }}
            >
              {word}
              {not !== undefined && <small>{not}</small>}
            </Button>
          </li>
        ))}
      </ul>
    </details>
  );
}
