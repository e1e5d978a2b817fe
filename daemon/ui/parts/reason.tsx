/**
 * Shows the explanation for a status. It is truncated to fit a table row, and expands to the full text and the
 * suggested fix.
 */
import { capitalizeMessage } from './sentence.ts';
import { MessageText } from './message-text.tsx';

/** A status explanation up to this length is shown in full if there is no suggested fix. */
const shortCharsMax = 100;

interface ReasonProps {
  readonly text: string;
  readonly todo?: string | null;
}

export function Reason({ text, todo = null }: ReasonProps) {
  const hasTodo = todo !== null && todo !== '';
  if (!hasTodo && text.length <= shortCharsMax)
    return <MessageText text={capitalizeMessage(text)} />;
  return (
    <details class="reason">
      <summary>
        <span>
          <MessageText text={capitalizeMessage(text)} />
        </span>
      </summary>
      {hasTodo && (
        <p class="muted">
          <b>Next step:</b> <MessageText text={todo} />
        </p>
      )}
    </details>
  );
}
