/**
 * Shows the explanation for a status. It is truncated to fit a table row, and expands to the full text and the
 * suggested fix.
 */
import { MessageText } from './message-text.tsx';
import { capitalizeMessage } from './sentence.ts';

/** A status explanation up to this length is shown in full if there is no suggested fix. */
const shortCharsMax = 100;

interface ReasonProps {
  readonly text: string;
  readonly todo?: string | null;
}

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
