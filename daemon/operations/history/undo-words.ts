/**
 * Formats the changes that an undo makes and the fields that it keeps. Keep the imports light, because the CLI loads
 * this file.
 */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import type { KeptField, ValueChange } from './history-answers.ts';
import { deedWords, fieldName, inFileWords } from './change-words.ts';

export function changeWords(change: ValueChange): string {
  const { object, field, to } = change;
  if (field === 'deleted') return `${to === true ? 'remove' : 'restore'} ${object}`;
  const { from: before, to: after } = inFileWords(change);
  return deedWords(change) ?? `${fieldName(change)}: ${textOf(before)} -> ${textOf(after)}`;
}

/** Formats a kept field, such as 'service mail image was changed later by ben, 2026-12-20 14:10Z'. */
export function keptWords(kept: KeptField): string {
  const { reason, by } = kept;
  const author = by === null ? '' : ` by ${by.operator}, ${minuteOf(by.at)}`;
  return `${fieldName(kept)} ${reason}${author}`;
}

function textOf(value: LeafValue): string {
  if (value === null) return '(none)';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function minuteOf(iso: string): string {
  return `${iso.slice(0, 16).replace('T', ' ')}Z`;
}
