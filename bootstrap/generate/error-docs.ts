/**
 * Generates the manual's error reference from the error table. A test compares the two, so run `npm run generate` after changing the table.
 */
import { errorTable, retiredCodes, type ErrorKind } from '../../daemon/base/errors.ts';

export const errorDocsFile = new URL('../../daemon/docs/reference/errors.md', import.meta.url);

const exits: Readonly<Record<ErrorKind['exit'], string>> = {
  1: 'failed',
  2: 'usage error',
  3: 'rejected',
  4: 'not found',
  5: 'timed out',
};

export function renderErrorDocs(): string {
  const kinds: readonly (readonly [string, ErrorKind])[] = Object.entries(errorTable);
  const sections = Object.entries(exits).flatMap(([exit, meaning]) => [
    `## Exit code ${exit}: ${meaning}`,
    '',
    ...kinds
      .filter(([, kind]) => String(kind.exit) === exit)
      .map(([code, { http, text }]) => `- \`${code}\` (${http}): ${text}`),
    '',
  ]);
  const retired = retiredCodes.map((code) => `\`${code}\``).join(', ') || 'None so far.';
  return [
    '# Errors',
    '',
    'Every error has a stable code that scripts can branch on, and a message that says what happened and what to do. The CLI',
    'prints `error CODE: message` to stderr, or `{"error":{"code","message","details"}}` with `--json`. Placeholders in braces are filled',
    'in from `details`. The HTTP status follows each code. This page is generated from `daemon/base/errors.ts` by `npm run generate`.',
    '',
    ...sections,
    '## Retired codes',
    '',
    `Codes that an earlier version used are never reused. ${retired}`,
    '',
  ].join('\n');
}
