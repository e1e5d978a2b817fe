/**
 * Handles unquoted values in `environment`, `labels` and similar maps, which Docker Compose parses as YAML and then
 * reformats.
 */
import type { ScalarNode } from '../file/file-tree.ts';

const integer = /^[-+]?(0x[\da-f_]+|0o[0-7_]+|0b[01_]+|\d[\d_]*)$/i;
const decimal = /^[-+]?(\.\d[\d_]*|\d[\d_]*(\.[\d_]*)?)(e[-+]?\d+)?$/i;
const date = /^\d{4}-\d\d?-\d\d?([Tt ]\d\d?:\d\d?:\d\d?\S*)?$/;

/** Returns a scalar as the container sees it. For example, `True` becomes `true`. */
export function valueText({ value, text }: ScalarNode): string {
  return typeof value === 'boolean' ? String(value) : text;
}

/**
 * Returns the type that Docker Compose would reformat a value as, turning `1.10` into `1.1` or `022` into `18`. Returns
 * null if the text would not change.
 */
export function rewrittenType({ value, text, isPlain }: ScalarNode): 'number' | 'date' | null {
  if (typeof value !== 'number' && isPlain !== true) return null;
  if (date.test(text)) return 'date';
  if (integer.test(text)) return /^(0|-?[1-9]\d{0,18})$/.test(text) ? null : 'number';
  if (!decimal.test(text)) return null;
  // Docker Compose is written in Go, which prints numbers below 0.0001 or from 1,000,000 up with an exponent, changing
  // their text.
  const size = Math.abs(Number(text));
  return String(Number(text)) === text && size >= 1e-4 && size < 1e6 ? null : 'number';
}
