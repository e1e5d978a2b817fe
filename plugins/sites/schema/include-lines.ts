import { contentLines } from '../../../crdt/text.ts';

/**
 * The directives allowed in a site's custom haproxy backend lines. Any other directive could start a new section and
 * affect other sites. Only haproxy can validate the rest of a line.
 */
const allowedDirectives: ReadonlySet<string> = new Set([
  'acl',
  'balance',
  'compression',
  'default-server',
  'errorfile',
  'errorloc',
  'errorloc302',
  'errorloc303',
  'filter',
  'fullconn',
  'hash-type',
  'http-after-response',
  'http-error',
  'http-request',
  'http-response',
  'http-reuse',
  'no',
  'option',
  'redirect',
  'retries',
  'retry-on',
  'stick',
  'stick-table',
  'tcp-request',
  'tcp-response',
  'timeout',
]);

const linesMax = 100;
const lineCharsMax = 1_000;

/**
 * Validates a site's custom haproxy lines. Returns an error such as 'has more than 100 lines', or null if they can be
 * passed to haproxy.
 */
export function includeError(text: string): string | null {
  const lines = contentLines(text);
  if (lines.length > linesMax) return `has more than ${linesMax} lines`;
  for (const line of lines) {
    const shown = JSON.stringify(line.slice(0, 60));
    if (line.length > lineCharsMax) return `has a line of more than ${lineCharsMax} characters`;
    if (/[^\t\P{Cc}]/u.test(line)) return `has a control character in ${shown}`;
    if (!allowedDirectives.has(line.split(/[ \t]/)[0] ?? ''))
      return `cannot contain the line ${shown}: each line must start with one of ${[...allowedDirectives].join(', ')}`;
  }
  return null;
}
