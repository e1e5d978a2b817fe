/** The buttons on a log line, which copy a link to the line or show the cluster activity at that time. */
import { useSignal } from '@preact/signals';
import { copyText } from '../parts/copy-text.ts';
import { at as addressOf, go } from '../route.ts';
import type { LogViewState } from './view-state.ts';
import type { LogRow } from './rows.ts';

export function LineActions({ row, look }: { readonly row: LogRow; readonly look: LogViewState }) {
  const isCopied = useSignal(false);
  const copy = (): void => {
    const { service, instance } = look;
    // The link's path does not depend on the host, so it also works in any other host's web UI.
    const address = addressOf(['services', service], {
      ...(instance === null ? {} : { instance }),
      at: row.at,
    });
    void copyText(new URL(address, location.href).href).then((isDone) => {
      if (isDone) isCopied.value = true;
      // If copying failed, navigate to the link so that the user can copy it from the address bar.
      else go(address);
    });
  };
  return (
    <span class="line-deeds">
      <button type="button" onClick={copy}>
        {isCopied.value ? 'Link copied' : 'Copy link'}
      </button>
      <button type="button" onClick={() => look.onThen(row.at)}>
        Show activity
      </button>
    </span>
  );
}
