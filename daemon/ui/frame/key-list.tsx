/** The dialog that lists the keyboard shortcuts. The '?' key opens it. */
import { addKeys, areKeysOn, keys } from '../keys.ts';
import { Dialog } from '../parts/dialog.tsx';
import { Switch } from '../parts/forms.tsx';
import { openDialog } from '../parts/open-dialog.ts';

const searchKey = { keys: 'Ctrl K', word: 'Search, even from a text field' };

export function followKeyListKey(): void {
  addKeys([
    { keys: '?', word: 'Show keyboard shortcuts', act: () => (openDialog.value = <KeyList />) },
  ]);
}

function KeyList() {
  return (
    <Dialog title="Keyboard shortcuts">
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
      <Switch word="Enable single-key shortcuts" isOn={areKeysOn} />
    </Dialog>
  );
}
