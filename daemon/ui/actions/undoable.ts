import type { HistoryRow } from '../../operations/history/history-answers.ts';

/**
 * Whether a configuration change can be undone. Older hosts omit `isUndoable`, so fall back to checking whether any
 * field still has the value that the change set.
 */
export function isUndoable(edit: Pick<HistoryRow, 'isUndoable' | 'standing'>): boolean {
  return edit.isUndoable ?? (edit.standing ?? 0) > 0;
}
