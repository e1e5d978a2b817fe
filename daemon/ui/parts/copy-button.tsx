import copy from 'icon:copy';
import { useSignal } from '@preact/signals';
import { copyText } from './copy-text.ts';
import { Icon } from './icon.tsx';

export function CopyButton({ text }: { readonly text: string }) {
  const label = useSignal('Copy');
  const take = async (): Promise<void> => {
    label.value = (await copyText(text)) ? 'Copied' : 'Copy failed; select the text manually';
  };
  return (
    <button type="button" class="main" onClick={() => void take()}>
      <Icon shapes={copy} />
      {label}
    </button>
  );
}
