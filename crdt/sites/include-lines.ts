/**
 * Lines that people add to the backend of their site. Each must begin with a word that belongs into a backend: any other could open a
 * section of its own, and change what happens to other sites. Whether the rest of a line is right only haproxy can say. Pure.
 */
const words: ReadonlySet<string> = new Set([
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

/** Without empty ones and comments. */
export function includedLines(text: string): readonly string[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
}

/** Completes 'include …'; null: the lines may be given to haproxy. */
export function includeFault(text: string): string | null {
  const lines = includedLines(text);
  if (lines.length > linesMax) return `has more than ${linesMax} lines`;
  for (const line of lines) {
    const shown = JSON.stringify(line.slice(0, 60));
    if (line.length > lineCharsMax) return `has a line of more than ${lineCharsMax} characters`;
    if (/[^\t\P{Cc}]/u.test(line)) return `has a control character in ${shown}`;
    if (!words.has(line.split(/[ \t]/)[0] ?? ''))
      return `cannot have the line ${shown}: each begins with one of ${[...words].join(', ')}`;
  }
  return null;
}
