import copy from 'icon:copy';
import { useSignal } from '@preact/signals';
import { copyText } from './copy-text.ts';
import { Icon } from './icon.tsx';
import { Button } from './buttons.tsx';

export function CopyButton({ text }: { readonly text: string }) {
  const label = useSignal('Copy');
  const take = async (): Promise<void> => {
    label.value = (await copyText(text)) ? 'Copied' : 'Copy failed; select the text manually';
  };
  return (
    <Button class="main" onClick={() => void take()}>
      <Icon shapes={copy} />
      {label}
    </Button>
  );
}
