/** Common field types, and helpers for defining new ones. */
import { formatDuration } from '../durations.ts';
import {
  choice,
  duration,
  flag as readFlag,
  label,
  labelPattern,
  labelRule,
  wholeNumber,
  reportInvalid,
  type Reader,
  texts,
} from '../file/field-reader.ts';
import { pointerOf, segmentsOf, type LeafValue } from '../document/leaves.ts';
import type { Form, Schema } from './field.ts';
import type { ReadName } from '../addresses/site-name.ts';

/**
 * Defines a field type that is stored as a single value. `fault` explains why a value of the right type is still
 * invalid, as a phrase such as 'must be …' that is appended to the field's path.
 */
export function oneLeaf<Value extends LeafValue>({
  fault = () => null,
  print = (value) => value,
  isGood,
  ...own
}: Pick<Form<Value>, 'type' | 'schema' | 'read'> & {
  readonly isGood: (value: unknown) => boolean;
  readonly fault?: (value: Value) => string | null;
  readonly print?: (value: Value) => unknown;
}): Form<Value> {
  return {
    ...own,
    leaves: '',
    store: (leaves, at, spec) => leaves.set(at, spec),
    find: (leaves, at) => {
      const value = leaves.value(at, isGood) as Value | undefined;
      const reportInvalid = value === undefined ? null : fault(value);
      if (reportInvalid !== null) leaves.refuse(`${at} ${reportInvalid}`);
      return value;
    },
    print,
    fits: (value) => isGood(value) && fault(value as Value) === null,
  };
}

export const isText = (value: unknown): value is string => typeof value === 'string';
export const isTexts = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.every(isText);
export const isWhole = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 0;

export const flag: Form<boolean> = oneLeaf({
  type: 'true or false',
  schema: { type: 'boolean' },
  read: readFlag,
  isGood: (value) => typeof value === 'boolean',
});

/** A boolean field type that reads as true or undefined, never as false. */
export const mark: Form<true, boolean> = {
  ...flag,
  find: (leaves, at) => (flag.find(leaves, at) === true ? true : undefined),
  fits: (value) => value === true,
};

/** A field type for the name of an object of the given kind, which must be a DNS label. */
export function nameOf(what: string): Form<string> {
  return oneLeaf({
    type: `name of a ${what}`,
    schema: { type: 'string', pattern: labelPattern.source },
    read: label,
    isGood: isText,
    fault: (text) => (labelPattern.test(text) ? null : labelRule),
  });
}

/** A string field type that is validated the same way in files and in the stored configuration. */
export function checkedText(type: string, fault: (text: string) => string | null): Form<string> {
  return oneLeaf({
    type,
    schema: { type: ['string', 'integer'] },
    read: (node, path, errors) => {
      const text = node.kind === 'scalar' ? node.text.trim() : '';
      const words = fault(text);
      return words === null ? text : reportInvalid(node, path, errors, words);
    },
    isGood: isText,
    fault,
  });
}

export function whole(range: { readonly min: number; readonly max: number }): Form<number> {
  return oneLeaf({
    type: `a whole number from ${range.min} to ${range.max}`,
    schema: { type: 'integer', minimum: range.min, maximum: range.max },
    read: (node, path, errors) => wholeNumber(node, path, errors, range),
    isGood: isWhole,
  });
}

export const durationSchema: Schema = {
  type: ['string', 'integer'],
  pattern: '^(0|(\\d+(\\.\\d+)? *[a-z]+ *)+)$',
  minimum: 0,
  maximum: 0,
};

/** A duration field type, stored in milliseconds. */
export function time(range: { readonly minMs: number; readonly maxMs: number }): Form<number> {
  const least = range.minMs === 0 ? '' : `at least ${formatDuration(range.minMs)}, `;
  return oneLeaf({
    type: `a duration such as 10s, ${least}at most ${formatDuration(range.maxMs)}`,
    schema: durationSchema,
    read: (node, path, errors) => duration(node, path, errors, range),
    isGood: isWhole,
    print: formatDuration,
  });
}

export function oneOf<Word extends string>(words: readonly Word[]): Form<Word> {
  return oneLeaf({
    type: words.join(' or '),
    schema: { enum: words },
    read: (node, path, errors) => choice(node, path, errors, words),
    isGood: (value) => words.includes(value as Word),
  });
}

/** A field type for a map of strings. Each entry is stored as a separate value. */
export function textMap(
  read: Reader<Readonly<Record<string, string>>>,
): Form<Readonly<Record<string, string>>> {
  return {
    type: 'a map of strings',
    schema: { type: 'object', additionalProperties: { type: ['string', 'number', 'boolean'] } },
    leaves: '/[^/]+',
    read,
    store: (leaves, at, spec) => {
      for (const [name, text] of Object.entries(spec)) leaves.set(at + pointerOf(name), text);
    },
    find: (leaves, at) => leaves.textMap(...segmentsOf(at)),
    print: (value) => value,
    fits: (value) =>
      typeof value === 'object' && value !== null && Object.values(value).every(isText),
  };
}

/** A command that a host runs without a shell. */
export const commandForm = oneLeaf<readonly string[]>({
  type: 'a list of arguments',
  schema: { type: 'array', items: { type: 'string' }, minItems: 1 },
  read: (node, path, errors) => {
    const words = texts(node, path, errors, { hasTemplates: false });
    if (words === undefined || (words.length > 0 && words[0] !== '')) return words;
    return reportInvalid(node, path, errors, 'must specify a command');
  },
  isGood: isTexts,
});

export const argvForm: Form<readonly string[]> = oneLeaf({
  type: 'a list of arguments, or a string that is split into arguments',
  schema: { type: ['array', 'string'], items: { type: ['string', 'number', 'boolean'] } },
  read: (node, path, errors) => texts(node, path, errors, { hasTemplates: true }),
  isGood: isTexts,
});

/** Builds `readName` for a kind whose names are stored as they are written. */
export function checkedName(errorOf: (name: string) => string | null): (name: string) => ReadName {
  return (name) => {
    const fault = errorOf(name);
    return fault === null ? { name } : { fault };
  };
}
