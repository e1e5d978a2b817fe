/**
 * Formats the result of an undo: the changes that it makes and the fields that it leaves unchanged. Keep the imports
 * light, because the CLI loads this file.
 */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import type { KeptField, ValueChange } from './history-answers.ts';
import { formatAction, fieldName, inFileSyntax } from './format-change.ts';

export function formatUndoChange(change: ValueChange): string {
  const { object, field, to } = change;
  if (field === 'deleted') return `${to === true ? 'remove' : 'restore'} ${object}`;
  const { from: before, to: after } = inFileSyntax(change);
  return (
    formatAction(change) ?? `${fieldName(change)}: ${formatValue(before)} -> ${formatValue(after)}`
  );
}

/**
 * Explains why an undo leaves a field unchanged, such as 'service mail image was changed later by ben, 2026-12-20
 * 14:10Z'.
 */
export function formatKeptField(kept: KeptField): string {
  const { reason, by } = kept;
  const author = by === null ? '' : ` by ${by.operator}, ${minuteOf(by.at)}`;
  return `${fieldName(kept)} ${reason}${author}`;
}

function formatValue(value: LeafValue): string {
  if (value === null) return '(none)';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function minuteOf(iso: string): string {
  return `${iso.slice(0, 16).replace('T', ' ')}Z`;
}
