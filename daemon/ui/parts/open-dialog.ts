import { signal } from '@preact/signals';
import type { VNode } from 'preact';

/** The dialog that a button has opened. `App` renders it, so pages keep no state for their dialogs. */
export const openDialog = signal<VNode | null>(null);

export function closeDialog(): void {
  openDialog.value = null;
}
