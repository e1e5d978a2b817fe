/** The dialog that lists the keyboard shortcuts. The '?' key opens it. */
import { signal } from '@preact/signals';
import { addKeys, areKeysOn, keys } from '../keys.ts';
import { Dialog } from '../parts/dialog.tsx';

const isShown = signal(false);

export function followKeyListKey(): void {
  addKeys([{ keys: '?', word: 'Show keyboard shortcuts', act: () => (isShown.value = true) }]);
}

export function KeyList() {
  if (!isShown.value) return null;
  return (
    <Dialog title="Keyboard shortcuts" onClose={() => (isShown.value = false)}>
      <dl class="keys">
        <div>
          <dt>
            <kbd>Ctrl K</kbd>
          </dt>
          <dd>Search, even from a text field</dd>
        </div>
        {keys.value.map(({ keys: pressed, word }) => (
          <div key={pressed}>
            <dt>
              <kbd>{pressed}</kbd>
            </dt>
            <dd>{word}</dd>
          </div>
        ))}
      </dl>
      <label class="check">
        <input
          type="checkbox"
          checked={areKeysOn.value}
          onChange={(event) => (areKeysOn.value = event.currentTarget.checked)}
        />
        Enable single-key shortcuts
      </label>
    </Dialog>
  );
}
