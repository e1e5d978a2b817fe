/** Errors, warnings and explanations. */
import { capitalizeMessage } from './format.ts';
import { StatusIcon } from './status.tsx';
import type { ComponentChildren } from 'preact';
import type { Tone } from './tone.ts';
import { Button } from './buttons.tsx';

/** Renders an API message, and formats text between backticks as code. */
export function MessageText({ text }: { readonly text: string }) {
  return (
    <>{text.split('`').map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>
  );
}

export function Paragraph({ text }: { readonly text: string }) {
  return (
    <p>
      <MessageText text={text} />
    </p>
  );
}

/** Shows an error message, such as one returned by the API. */
export function Problem({ text }: { readonly text: string | null }) {
  return (
    <div role="alert" class={text === null ? 'problem none' : 'problem'}>
      {text !== null && (
        <>
          <StatusIcon tone="bad" word="Error" />
          <span>
            <MessageText text={capitalizeMessage(text)} />
          </span>
        </>
      )}
    </div>
  );
}

interface WarningProps {
  readonly tone?: Tone;
  /** The label of the icon for screen readers. */
  readonly word?: string;
  readonly role?: 'alert';
  readonly button?: { readonly word: string; readonly act: () => void };
  readonly children: ComponentChildren;
}

/** A warning with a status icon and an optional button that resolves it. */
export function Warning({ tone = 'warn', word = 'Warning', role, button, children }: WarningProps) {
  return (
    <p class="warning" role={role}>
      <StatusIcon tone={tone} word={word} />
      <span>{children}</span>
      {button !== undefined && <Button onClick={button.act}>{button.word}</Button>}
    </p>
  );
}

/** A status explanation up to this length is shown in full if there is no suggested fix. */
const shortCharsMax = 100;

interface ReasonProps {
  readonly text: string;
  readonly todo?: string | null;
}

/**
 * Shows the explanation for a status. It is truncated to fit a table row, and expands to the full text and the
 * suggested fix.
 */
export function Reason({ text, todo = null }: ReasonProps) {
  const hasTodo = todo !== null && todo !== '';
  const message = <MessageText text={capitalizeMessage(text)} />;
  if (!hasTodo && text.length <= shortCharsMax) return message;
  return (
    <details class="reason">
      <summary>
        <span>{message}</span>
      </summary>
      {hasTodo && (
        <p class="muted">
          <b>Next step:</b> <MessageText text={todo} />
        </p>
      )}
    </details>
  );
}
