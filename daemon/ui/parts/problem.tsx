/** Shows an error message, such as one returned by the API. */
import { capitalizeMessage } from './sentence.ts';
import { Sign } from './sign.tsx';
import { Words } from './words.tsx';

export function Problem({ text }: { readonly text: string | null }) {
  return (
    <div role="alert" class={text === null ? 'problem none' : 'problem'}>
      {text !== null && (
        <>
          <Sign tone="bad" word="Error" />
          <span>
            <Words text={capitalizeMessage(text)} />
          </span>
        </>
      )}
    </div>
  );
}
