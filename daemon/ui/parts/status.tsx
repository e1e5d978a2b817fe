/** Shows a status: icons, badges, errors, warnings and explanations. Each status has its own shape and color. */
import circleCheck from 'icon:circle-check';
import circlePause from 'icon:circle-pause';
import circleQuestionMark from 'icon:circle-question-mark';
import octagonX from 'icon:octagon-x';
import refreshCw from 'icon:refresh-cw';
import triangleAlert from 'icon:triangle-alert';
import { Icon } from './icon.tsx';
import { statusLabel, toneOfWork, type Tone } from './tone.ts';
import { capitalizeMessage } from './format.ts';
import type { ComponentChildren } from 'preact';
import { Button } from './buttons.tsx';

const shapes: Readonly<Record<Tone, string>> = {
  ok: circleCheck,
  busy: refreshCw,
  warn: triangleAlert,
  bad: octagonX,
  unknown: circleQuestionMark,
  idle: circlePause,
};

/** `word` is the label for screen readers. Set it when no visible text accompanies the icon. */
export function StatusIcon({ tone, word }: { readonly tone: Tone; readonly word?: string }) {
  return (
    <span class={`sign tone-${tone}`}>
      <Icon shapes={shapes[tone]} {...(word === undefined ? {} : { label: word })} />
    </span>
  );
}

export function Badge({ tone, label }: { readonly tone: Tone; readonly label: string }) {
  return (
    <span class={`badge tone-${tone}`}>
      <StatusIcon tone={tone} />
      {label}
    </span>
  );
}

export function WorkBadge({ condition }: { readonly condition: string }) {
  return <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} />;
}

/** Renders an API message, and formats text between backticks as code. */
export function MessageText({ text }: { readonly text: string }) {
  return text.split('`').map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part));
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
  const [first = '', output] = text.split(/:\n(.*)/s);
  const message = <MessageText text={capitalizeMessage(first)} />;
  if (!hasTodo && !output && text.length <= shortCharsMax) return message;
  return (
    <details class="reason">
      <summary>
        <span>{message}</span>
      </summary>
      {output && (
        <pre class="line" tabIndex={0}>
          {output}
        </pre>
      )}
      {hasTodo && (
        <p class="muted">
          <b>Next step:</b> <MessageText text={todo} />
        </p>
      )}
    </details>
  );
}

interface ListProps {
  readonly texts: readonly string[] | undefined;
  /** Whether to format text between backticks as code. */
  readonly hasCode?: boolean;
}

export function Paragraphs({ texts, hasCode, ...rest }: ListProps & { readonly class?: string }) {
  return texts?.map((text) => <p {...rest}>{hasCode ? <MessageText text={text} /> : text}</p>);
}

export function Warnings({ texts, hasCode, ...rest }: ListProps & Omit<WarningProps, 'children'>) {
  return texts?.map((text) => (
    <Warning {...rest}>{hasCode ? <MessageText text={text} /> : text}</Warning>
  ));
}
