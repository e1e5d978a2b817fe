/** The dialog that lists the keyboard shortcuts. The '?' key opens it. */
import { signal } from '@preact/signals';
import { addKeys, areKeysOn, keys } from '../keys.ts';
import { Dialog } from '../parts/dialog.tsx';
import type { ComponentChildren } from 'preact';
import { Switch } from '../parts/forms.tsx';

const isShown = signal(false);
const searchKey = { keys: 'Ctrl K', word: 'Search, even from a text field' };

export function followKeyListKey(): void {
  addKeys([{ keys: '?', word: 'Show keyboard shortcuts', act: () => (isShown.value = true) }]);
}

export function KeyList() {
  if (!isShown.value) return null;
  return (
    <Dialog title="Keyboard shortcuts" onClose={() => (isShown.value = false)}>
      <dl class="keys">
        {[searchKey, ...keys.value].map(({ keys: pressed, word }) => (
          <div key={pressed}>
            <dt>
              <kbd>{pressed}</kbd>
            </dt>
            <dd>{word}</dd>
          </div>
        ))}
      </dl>
      <KeysSwitch>Enable single-key shortcuts</KeysSwitch>
    </Dialog>
  );
}

export function KeysSwitch({ children }: { readonly children: ComponentChildren }) {
  return <Switch word={children} isOn={areKeysOn} />;
}
