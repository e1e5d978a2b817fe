import type { ComponentChildren } from 'preact';
import { confirmAction, type Action } from '../actions/action.ts';
import { Dialog } from './dialog.tsx';

/** A dialog that collects the parameters of an action, and then shows its plan. */
export function ActionForm({
  action,
  onClose,
  children,
}: {
  readonly onClose: () => void;
  readonly action: Action;
  readonly children: ComponentChildren;
}) {
  const submit = (event: Event): void => {
    event.preventDefault();
    onClose();
    confirmAction(action);
  };
  return (
    <Dialog title={action.title} onClose={onClose}>
      <form onSubmit={submit}>
        {children}
        <div class="buttons">
          <button type="submit" class="main" disabled={Object.values(action.params).includes('')}>
            Show plan
          </button>
        </div>
      </form>
    </Dialog>
  );
}
