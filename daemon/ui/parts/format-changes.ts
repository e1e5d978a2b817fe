/**
 * Formats the fields of a configuration change for display. A newly created object gets one line rather than one per
 * field.
 */
import type { HistoryChange } from '../../answers/history.ts';
import { formatAction, fieldName, inFileSyntax } from '../../commands/views/format-change.ts';
import { formatValue } from './format.ts';

const valueCharsMax = 120;

export function formatChanges(changes: readonly HistoryChange[]): readonly string[] {
  const made = new Set(changes.filter(isCreation).map(({ object }) => object));
  return changes
    .filter((change) => isCreation(change) || !made.has(change.object))
    .map((change) => formatChange(change));
}

function isCreation({ field, from }: HistoryChange): boolean {
  return field === 'kind' && from === null;
}

function formatChange(change: HistoryChange): string {
  const action = formatAction(change);
  if (action !== null) return action;
  const { from, to, isHidden, isFromLost } = inFileSyntax(change);
  const what = fieldName(change);
  if (isHidden === true) return `${what}: changed`;
  return `${what}: ${isFromLost === true ? 'unknown' : short(from)} → ${short(to)}`;
}

function short(value: HistoryChange['from']): string {
  return formatValue(value, valueCharsMax);
}
