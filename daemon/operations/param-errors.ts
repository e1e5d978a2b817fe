/**
 * Pure functions that format parameter validation errors for users. The schema library's own messages refer to types
 * and regular expressions.
 */
import type { z } from 'zod';
import { ClusterError } from '../base/errors.ts';
import { count } from '../../crdt/listed.ts';

type Issue = z.core.$ZodIssue;

const types: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  int: 'an integer',
  boolean: 'true or false',
  array: 'a list',
  object: 'an object',
  record: 'an object',
};

/** Describes a validation issue in words that follow the parameter's name. `value` is the rejected value. */
export function formatIssue(issue: Issue, value: unknown): string {
  switch (issue.code) {
    case 'invalid_type':
      if (value !== undefined) return `must be ${types[issue.expected] ?? issue.expected}`;
      // Prefer the schema's custom message, which may explain how to provide the value.
      return issue.message.startsWith('Invalid ') ? 'is missing' : issue.message;
    case 'too_big':
      return formatLimit(issue.origin, 'most', Number(issue.maximum));
    case 'too_small':
      if (issue.origin === 'string' && Number(issue.minimum) === 1) return 'is empty';
      return formatLimit(issue.origin, 'least', Number(issue.minimum));
    case 'invalid_value':
      return `must be ${issue.values
        .map(String)
        .join(', ')
        .replace(/, ([^,]*)$/, ' or $1')}`;
    case 'invalid_format':
      // Prefer the schema's custom message, which describes the expected format.
      return issue.message.startsWith('Invalid ') ? `cannot be ${shown(value)}` : issue.message;
    case 'invalid_union':
      return `cannot be ${shown(value)}`;
    case 'custom':
    case 'invalid_element':
    case 'invalid_key':
    case 'not_multiple_of':
    case 'unrecognized_keys':
      return issue.message;
  }
}

function formatLimit(origin: string, which: 'most' | 'least', limit: number): string {
  const isLength = origin === 'string' || origin === 'array' || origin === 'set';
  if (!isLength) return `must be at ${which} ${limit}`;
  const size = origin === 'string' ? count(limit, 'character') : count(limit, 'entry', 'entries');
  return `must have at ${which} ${size}`;
}

const shownCharsMax = 60;

function shown(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > shownCharsMax ? `${text.slice(0, shownCharsMax)}…` : text;
}

export function valueAt(params: unknown, path: readonly PropertyKey[]): unknown {
  let value = params;
  for (const key of path) value = (value as Record<PropertyKey, unknown> | null | undefined)?.[key];
  return value;
}

/** Describes the first few issues of rejected parameters. */
export function invalidParams(error: z.ZodError, params: unknown): ClusterError {
  const issues = error.issues.slice(0, 5);
  const fields = issues.map(({ path }) => path.join('.'));
  const problems = issues.map((issue, i) =>
    `${fields[i]} ${formatIssue(issue, valueAt(params, issue.path))}`.trim(),
  );
  return new ClusterError('INVALID', { reason: problems.join('; '), fields, problems });
}
