/**
 * Helpers that read single fields and values from a desired-state file. Each reports errors with their line and
 * continues, so that one run shows all errors.
 */
import { parseDuration } from '../durations.ts';
import { commandWords } from './short-forms.ts';
import { join, type FileErrors, type FileNode, type ListNode, type MapEntry } from './file-tree.ts';
import { parseTemplate } from './templates.ts';

export const commandItemsMax = 256;
export const textMax = 32_768;
export const labelPattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
export const labelRule =
  'must be 1 to 63 lowercase letters, digits and dashes, and start and end with a letter or digit';

/** Reads a value from a file. If it is invalid, reports an error and returns undefined. */
export type Reader<T> = (node: FileNode, path: string, errors: FileErrors) => T | undefined;

export class FieldReader {
  readonly fields: ReadonlyMap<string, MapEntry>;
  readonly path: string;
  readonly errors: FileErrors;

  constructor(fields: ReadonlyMap<string, MapEntry>, path: string, errors: FileErrors) {
    this.fields = fields;
    this.path = path;
    this.errors = errors;
  }

  optional<T>(key: string, reader: Reader<T>): T | undefined {
    const entry = this.fields.get(key);
    if (entry === undefined) return undefined;
    const at = join(this.path, key);
    if (isNull(entry.value)) {
      this.errors.add(entry.at, at, `${at} has no value; set one or remove the field`);
      return undefined;
    }
    return reader(entry.value, at, this.errors);
  }

  /** Reads an optional field as an object for spreading, which is empty if the field is missing or invalid. */
  field<T>(key: string, reader: Reader<T>): Record<string, T> {
    const value = this.optional(key, reader);
    return value === undefined ? {} : { [key]: value };
  }

  /** Reports an error about a field, if the file has it. */
  report(key: string, words: string): void {
    const [entry, path] = [this.fields.get(key), join(this.path, key)];
    if (entry !== undefined) this.errors.add(entry.at, path, `${path} ${words}`);
  }

  required<T>(key: string, owner: Pick<MapEntry, 'at'>, reader: Reader<T>): T | undefined {
    if (!this.fields.has(key))
      this.errors.add(owner.at, join(this.path, key), `${join(this.path, key)} is missing`);
    return this.optional(key, reader);
  }
}

export function reportInvalid(
  node: FileNode,
  path: string,
  errors: FileErrors,
  words: string,
): undefined {
  errors.add(node, path, `${path} ${words}`);
  return undefined;
}

export function reportLimit(
  at: FileNode,
  path: string,
  errors: FileErrors,
  words: string,
): undefined {
  errors.add(at, path, `${path} ${words}`, { hasLimit: true });
  return undefined;
}

export function isNull(node: FileNode | undefined): boolean {
  return node?.kind === 'scalar' && node.value === null;
}

export function valueOf(node: FileNode): string | number | boolean | null {
  return node.kind === 'scalar' ? node.value : null;
}

export function label(node: FileNode, path: string, errors: FileErrors): string | undefined {
  const text = node.kind === 'scalar' ? node.text.trim() : '';
  const fault = labelError(text);
  return fault === null ? text : reportInvalid(node, path, errors, fault);
}

/** Returns the error for an invalid name, with a suggested correction, or null if the name is valid. */
export function labelError(text: string): string | null {
  if (labelPattern.test(text)) return null;
  const guess = text
    .normalize('NFKD')
    .replaceAll(/\p{M}/gu, '')
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-')
    .replaceAll(/^-|-$/g, '');
  return `${labelRule}${labelPattern.test(guess) ? `; use ${guess}` : ''}`;
}

export function wholeNumber(
  node: FileNode,
  path: string,
  errors: FileErrors,
  range: { min: number; max: number },
): number | undefined {
  // Accept quoted numbers, because users often put ports in quotes.
  const value = countOf(valueOf(node));
  if (Number.isInteger(value) && (value as number) >= range.min && (value as number) <= range.max)
    return value as number;
  const words = `must be a whole number from ${range.min} to ${range.max}`;
  return reportLimit(node, path, errors, words);
}

/** Converts a quoted integer to a number and returns any other value unchanged. */
export function countOf(value: string | number | boolean | null): typeof value {
  return typeof value === 'string' && /^ *\d{1,9} *$/.test(value) ? Number(value) : value;
}

export function flag(node: FileNode, path: string, errors: FileErrors): boolean | undefined {
  return flagOf(valueOf(node)) ?? reportInvalid(node, path, errors, 'must be true or false');
}

/** Parses a boolean, including the YAML 1.1 spellings such as `yes` and `off`. Returns null for other values. */
export function flagOf(value: string | number | boolean | null): boolean | null {
  if (typeof value === 'boolean') return value;
  const word = String(value).trim().toLowerCase();
  if (['yes', 'y', 'on', 'true', '1'].includes(word)) return true;
  return ['no', 'n', 'off', 'false', '0'].includes(word) ? false : null;
}

export function duration(
  node: FileNode,
  path: string,
  errors: FileErrors,
  range: { minMs: number; maxMs: number },
): number | undefined {
  const value = valueOf(node);
  const ms = parseDuration(value);
  if (ms === null) {
    const number = /^\d+(\.\d+)?$/.test(String(value)) ? value : 2;
    const words = `must be a duration with a unit, such as '${number}s', '500ms' or '1m'`;
    return reportInvalid(node, path, errors, words);
  }
  if (ms >= range.minMs && ms <= range.maxMs) return ms;
  return reportLimit(node, path, errors, `must be between ${range.minMs} and ${range.maxMs} ms`);
}

export function choice<T extends string>(
  node: FileNode,
  path: string,
  errors: FileErrors,
  choices: readonly T[],
): T | undefined {
  const word = String(valueOf(node)).trim().toLowerCase();
  const chosen = choices.find((one) => one.toLowerCase() === word);
  return chosen ?? reportInvalid(node, path, errors, `must be ${choices.join(' or ')}`);
}

export function scalarText(node: FileNode, path: string, errors: FileErrors): string | undefined {
  if (node.kind !== 'scalar' || node.value === null) {
    return reportInvalid(node, path, errors, 'must be a string; write "" for an empty string');
  }
  if (node.text.length > textMax)
    return reportLimit(node, path, errors, `is longer than ${textMax} characters`);
  // A NUL byte cannot be passed to a process, and Docker would truncate or reject the value without naming its source.
  if (node.text.includes('\0')) return reportInvalid(node, path, errors, 'contains a NUL byte');
  return node.text;
}

export function texts(
  node: FileNode,
  path: string,
  errors: FileErrors,
  options: { hasTemplates: boolean },
): string[] | undefined {
  if (node.kind === 'scalar' && node.value !== null) {
    const words = commandWords(node.text);
    if (words === null)
      return reportInvalid(
        node,
        path,
        errors,
        `uses shell syntax but is not run by a shell; write [sh, -c, ${JSON.stringify(node.text)}]`,
      );
    const items = words.map((text): FileNode => ({ ...node, value: text, text }));
    return texts({ ...node, kind: 'list', items }, path, errors, options);
  }
  if (node.kind !== 'list')
    return reportInvalid(node, path, errors, 'must be a list of arguments, such as [httpd, -f]');
  if (node.items.length > commandItemsMax)
    return reportLimit(node, path, errors, `has more than ${commandItemsMax} items`);
  return node.items.flatMap((item, i) => {
    const text = scalarText(item, `${path}[${i}]`, errors);
    if (text !== undefined && options.hasTemplates)
      checkTemplate(item, `${path}[${i}]`, text, errors);
    return text ?? [];
  });
}

export function listOf(
  node: FileNode,
  path: string,
  errors: FileErrors,
  max: number,
): ListNode | undefined {
  if (node.kind !== 'list') return reportInvalid(node, path, errors, 'must be a list');
  if (node.items.length > max) return reportLimit(node, path, errors, `has more than ${max} items`);
  return node;
}

export function checkTemplate(
  node: FileNode,
  path: string,
  text: string,
  errors: FileErrors,
): void {
  for (const problem of parseTemplate(text).errors) errors.add(node, path, `${path}: ${problem}`);
}
