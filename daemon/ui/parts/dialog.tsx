/** A modal dialog. The browser keeps the focus inside it and closes it on Escape. */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { rememberFocus } from './view-focus.ts';
import { CloseButton } from './buttons.tsx';
import { closeDialog } from './open-dialog.ts';

export interface Closable {
  readonly onClose: () => void;
}

export interface DialogProps extends Partial<Closable> {
  readonly title: string;
  readonly children: ComponentChildren;
  /** Whether to use the wide layout, which fits a plan or a file. */
  readonly isWide?: boolean;
}

export function Dialog({ title, children, isWide = false, onClose = closeDialog }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  // Open the dialog synchronously, so that it receives the next keystrokes.
  useLayoutEffect(() => {
    const giveBack = rememberFocus();
    element.current?.showModal();
    // Restore the focus in a microtask, because elements behind the dialog cannot be focused until the dialog has been
    // removed.
    return () => queueMicrotask(giveBack);
  }, []);
  return (
    <dialog
      ref={element}
      class={isWide ? 'wide' : ''}
      aria-label={title}
      onClose={onClose}
      onCancel={(event) => {
        // Call `onClose` now instead of waiting for the `close` event, which fires later, possibly after the dialog was
        // reopened. Ignore `cancel` events that bubble up from a file picker.
        if (event.target !== event.currentTarget) return;
        event.preventDefault();
        onClose();
      }}
    >
      <div class="title">
        <h2>{title}</h2>
        <CloseButton onClick={() => element.current?.close()} />
      </div>
      {children}
    </dialog>
  );
}
