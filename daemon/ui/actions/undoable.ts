import type { HistoryRow } from '../../operations/history/history-answers.ts';

/**
 * Whether a change can be undone. Older hosts omit `isUndoable` and report only how many of the changed fields are
 * still in effect.
 */
export function isUndoable(edit: Pick<HistoryRow, 'isUndoable' | 'standing'>): boolean {
  return edit.isUndoable ?? (edit.standing ?? 0) > 0;
}
