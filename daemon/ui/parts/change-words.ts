/**
 * Formats the fields of a configuration change for display. A newly created object gets one line rather than one per
 * field.
 */
import type { HistoryChange } from '../../operations/history/history-answers.ts';
import { formatAction, fieldName, inFileSyntax } from '../../operations/history/format-change.ts';
import { textOf } from './value.ts';

const valueCharsMax = 120;

export function changeWords(changes: readonly HistoryChange[]): readonly string[] {
  const made = new Set(changes.filter(isMaking).map(({ object }) => object));
  return changes
    .filter((change) => isMaking(change) || !made.has(change.object))
    .map((change) => wordsOf(change));
}

function isMaking({ field, from }: HistoryChange): boolean {
  return field === 'kind' && from === null;
}

function wordsOf(change: HistoryChange): string {
  const deed = formatAction(change);
  if (deed !== null) return deed;
  const { from, to, isHidden, isFromLost } = inFileSyntax(change);
  const what = fieldName(change);
  if (isHidden === true) return `${what}: changed`;
  return `${what}: ${isFromLost === true ? 'unknown' : short(from)} → ${short(to)}`;
}

function short(value: HistoryChange['from']): string {
  return textOf(value, valueCharsMax);
}
