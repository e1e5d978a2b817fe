/** The dialog that asks before a deployment changes existing data. */
import { dataQuestion } from '../data/data-changes.ts';
import { Button } from '../parts/buttons.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { Paragraphs } from '../parts/status.tsx';

export function DataChangeDialog() {
  const { value } = dataQuestion;
  return (
    value && (
      <Dialog title="This changes existing data" onClose={() => value.answer(false)}>
        <Paragraphs texts={value.lines} />
        <div class="buttons">
          <Button class="main" onClick={() => value.answer(true)}>
            Deploy anyway
          </Button>
        </div>
      </Dialog>
    )
  );
}
