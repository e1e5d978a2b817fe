/**
 * Deep equality for values in plans and documents, ignoring field order. It is equivalent to comparing canonical
 * encodings, but much faster.
 */
import { encode, equalBytes } from './codec.ts';

/** Whether two values are deeply equal. An undefined field equals a missing one. */
export function isSameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, index) => isSameValue(item, b[index]));
  if (!isPlain(a) || !isPlain(b)) return equalBytes(encode(a), encode(b));
  let count = 0;
  for (const key in a) {
    if (a[key] === undefined) continue;
    if (!isSameValue(a[key], b[key])) return false;
    count++;
  }
  for (const key in b) if (b[key] !== undefined) count--;
  return count === 0;
}

function isPlain(value: object): value is Readonly<Record<string, unknown>> {
  return value.constructor === Object;
}
