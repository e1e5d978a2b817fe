/** Shows an error message, such as one returned by the API. */
import { capitalizeMessage } from './sentence.ts';
import { StatusIcon } from './status-icon.tsx';
import { MessageText } from './message-text.tsx';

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
