/**
 * Turns YAML and JSON syntax errors into messages that say what to fix. The parser's own messages assume knowledge of
 * its internals.
 */

export interface SyntaxProblem {
  readonly code: string;
  readonly message: string;
  readonly pos: readonly [number, number];
}

export interface Explained {
  /** The character offset of the error in the text. */
  readonly at: number;
  readonly words: string;
}

/** Matches special and invisible spaces, which often come from text copied from a web page or word processor. */
const specialSpace = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]/;
const specialSpaceMessage =
  'contains a non-breaking or other special space, often copied from a web page; replace it with a regular space';

const inCompose = 'in a Compose file: `services: { app: { image: … } }`';
const image = `specify an image ${inCompose}`;

/** Other file types, each recognized by its first significant line. */
const otherKinds: readonly (readonly [RegExp, string])[] = [
  [
    /^<(!doctype html|html|head|body|div|script|meta)\b/i,
    'is a web page, not a service definition; download the file itself (the "raw" version)',
  ],
  [/^<\?xml/i, 'is an XML file, not a service definition'],
  [/^(```|~~~)/, 'starts with a Markdown code fence; remove the first and last lines'],
  [
    /^(FROM|ARG)\s+\S/,
    'is a Dockerfile, which builds an image; run `docker build -t NAME .` in its directory, and ' +
      `specify that image ${inCompose}`,
  ],
  [
    /^(\$ ?)?(sudo )?(docker|podman) (run|create|compose)\b/,
    'is a command line, not a service definition; to use a `docker run` command, paste it into the web UI when adding a service',
  ],
  [/^#!/, `is a script, not a service definition; ${image}`],
  [
    /^\[(Unit|Service|Install|Timer|Socket|Container|Pod|Kube)\]\s*$/,
    `is a systemd unit, but Trellis runs services in containers: ${image}`,
  ],
  [
    /^(\[+[A-Za-z][\w .-]*\]+\s*$|[\w.-]+\s+=\s)/,
    'is an INI or TOML file; services must be defined in YAML or JSON',
  ],
  [
    /^(export\s+)?[A-Za-z_][\w.]*\s*=/,
    'is a list of variables, such as an .env file; specify the Compose file instead, and the .env file next to it is read automatically',
  ],
  [
    /^(job|resource|terraform|provider|variable|module|data)\b[^:]*\{\s*$/,
    `is a Nomad or Terraform file, which Trellis cannot read; ${image}`,
  ],
  [
    /^(diff --git |--- a\/|Index: )/,
    'is a patch; apply it with `patch` and use the resulting file',
  ],
];

/** Returns an error if the text is clearly another type of file, or null if it could be a Trellis or Compose file. */
export function otherKind(text: string): string | null {
  const lines = text.slice(0, 4_000).split(/\r\n|\r|\n/);
  const isProgram = lines[0]?.startsWith('#!') === true;
  const first = isProgram
    ? lines[0]
    : lines.find((line) => line.trim() !== '' && !/^\s*#/.test(line));
  const known = otherKinds.find(([start]) => start.test(first?.trim() ?? ''));
  return known?.[1] ?? kubernetes(text);
}

/** Detects a Kubernetes manifest with one or more YAML documents. JSON manifests are detected after parsing. */
function kubernetes(text: string): string | null {
  const version = /^apiVersion:\s*["']?([^\s"']*)/m.exec(text)?.[1] ?? 'trellis/v1';
  const kind = /^kind:\s*["']?(\w+)/m.exec(text)?.[1];
  return kind === undefined || version === 'trellis/v1' ? null : kubernetesMessage(kind);
}

export function kubernetesMessage(kind: string): string {
  return (
    `is a Kubernetes manifest (${kind}), which Trellis cannot read; define its containers as services, ` +
    'in the format that `trellis export` prints'
  );
}

/**
 * Explains syntax errors up to and including the first structural one. Everything after that is misparsed, so later
 * errors are dropped.
 */
export function explain(text: string, problems: readonly SyntaxProblem[]): Explained[] {
  const sorted = problems
    .filter((problem) => !isEmptyDocument(text, problem))
    .toSorted((a, b) => a.pos[0] - b.pos[0]);
  if (sorted.length === 0) return [];
  const json = /^\s*[{[]/.test(text) ? jsonProblem(text) : null;
  if (json !== null) return [json];
  const structural = sorted.findIndex(({ code }) => !valueErrorCodes.has(code));
  const reported = structural < 0 ? sorted : sorted.slice(0, structural + 1);
  return reported.map((problem) => explainOne(text, problem));
}

const valueErrorCodes: ReadonlySet<string> = new Set([
  'TAG_RESOLVE_FAILED',
  'BAD_SCALAR_START',
  'BAD_DQ_ESCAPE',
]);

/** Returns an error if a key or value contains a non-breaking or other special space, or null. */
export function specialSpaceError(text: string): string | null {
  return specialSpace.test(text) ? specialSpaceMessage : null;
}

/** Whether an error is only a trailing `---` with nothing after it. */
function isEmptyDocument(text: string, { code, pos }: SyntaxProblem): boolean {
  return code === 'MULTIPLE_DOCS' && /^---[ \t]*(\s|#.*|---|\.\.\.)*$/.test(text.slice(pos[0]));
}

function explainOne(text: string, problem: SyntaxProblem): Explained {
  const [at] = problem.pos;
  const line = lineOf(text, at);
  const odd = specialSpace.exec(line);
  if (odd !== null) return { at: lineStart(text, at) + odd.index, words: specialSpaceMessage };
  if (/^ *\t/.test(line)) return { at: lineStart(text, at), words: tabMessage };
  const habit = commonMistakes.find(([pattern]) => pattern.test(line));
  if (habit !== undefined) return { at: lineStart(text, at), words: habit[1] };
  const rest = text.slice(at, at + 40).split('\n', 1)[0] ?? '';
  const words = messagesByCode[problem.code]?.({ line, rest, message: problem.message });
  return { at, words: words ?? fallbackMessage(problem.message, rest) };
}

export const commentMessage = 'comments must start with `#`';
export const bracesMessage = 'a value that starts with `{{` needs quotes, as in "{{…}}"';

/**
 * Patterns for common mistakes in YAML files, such as merge conflict markers and `//` comments, each with its error
 * message.
 */
const commonMistakes: readonly (readonly [RegExp, string])[] = [
  [
    /^(<{7}|={7}|>{7}|\|{7})( |$)/,
    'contains merge conflict markers (`<<<<<<<`, `=======`, `>>>>>>>`); keep one side and remove the markers',
  ],
  [/^\s*(\/\/|\/\*)/, commentMessage],
  [/(: |- |, ?|\[)\{\{/, bracesMessage],
  [
    /^[^'"#]*: +\*(\/\d+)? +[\d*]/,
    "a schedule that starts with `*` needs quotes, as in '*/5 * * * *'",
  ],
];

interface Spot {
  /** The entire line. `rest` is the part that starts at the error. */
  readonly line: string;
  readonly rest: string;
  readonly message: string;
}

/** Quotes the offending value, up to a comment or the end of its flow-style entry. */
const quoted = (rest: string): string =>
  JSON.stringify(rest.replace(/( #| ?[,}\]][ ,}\]]*($|[^ ]*:)).*$/, '').trimEnd());

const messagesByCode: Readonly<Record<string, (spot: Spot) => string | undefined>> = {
  MULTIPLE_DOCS: () =>
    'a second YAML document starts here (`---`); merge the documents, or apply each from a separate file',
  BLOCK_AS_IMPLICIT_KEY: ({ line, rest }) =>
    /: .*: /.test(line) || / .*:$/.test(rest)
      ? `a value that contains a colon followed by a space needs quotes: ${quoted(rest)}`
      : misplaced,
  MULTILINE_IMPLICIT_KEY: ({ rest }) =>
    missingSpaceError(rest) ??
    `expected \`name: value\`, but found ${JSON.stringify(rest.trimEnd())}`,
  TAG_RESOLVE_FAILED: ({ rest }) => `a value that starts with \`!\` needs quotes: ${quoted(rest)}`,
  BAD_SCALAR_START: ({ rest }) =>
    rest.startsWith('`')
      ? `a value that starts with a backtick needs quotes: ${quoted(rest)}`
      : `a value that starts with \`${rest.slice(0, 1)}\` needs quotes: ${quoted(rest)}`,
  TAB_AS_INDENT: () => tabMessage,
  BAD_INDENT: ({ message }) => (message.startsWith('Flow') ? unclosed(message) : misplaced),
  MISSING_CHAR: ({ message, rest }) => {
    if (message.startsWith('Flow')) return unclosed(message);
    if (message.startsWith('Missing closing')) return 'a quote that was opened above is not closed';
    if (message.startsWith('Implicit map keys'))
      return `this key has no value; write \`${rest.trim() || 'name'}: …\``;
    return undefined;
  },
  UNEXPECTED_TOKEN: ({ message, line }) => {
    if (/["'].*["']/.test(line) && message.includes('at node end'))
      return 'unexpected text after a closing quote; put the entire value in one pair of quotes';
    if (message.includes('block-seq-ind')) return 'a list must start on the line below its key';
    if (message.includes('Block scalar header'))
      return 'the text after `|` or `>` must start on the next line';
    return misplaced;
  },
  BAD_DQ_ESCAPE: () =>
    'a backslash in double quotes must be doubled (`\\\\`); or use single quotes',
  BAD_ALIAS: () => 'a value that starts with `&` or `*` needs quotes',
};

const tabMessage = 'this line is indented with a tab; use spaces';
const misplaced = 'this line is not indented like the other lines of its block';

function unclosed(message: string): string {
  return message.includes('map')
    ? 'a `{` that was opened above is not closed; add `}`'
    : 'a `[` that was opened above is not closed; add `]`';
}

/** Explains a JSON syntax error. Returns null if the text is valid JSON or is not meant to be JSON. */
function jsonProblem(text: string): Explained | null {
  // Text that starts with a bracket but no quoted key is flow-style YAML.
  if (!/^\s*[{[]\s*(["\]}{[]|$)/.test(text)) return null;
  try {
    JSON.parse(text.replace(/^\ufeff/, ' '));
    return null;
  } catch (error) {
    const { message } = error as Error;
    const at = Number(/position (\d+)/.exec(message)?.[1] ?? text.trimEnd().length);
    const isComma = /Expected ',' or/.test(message);
    const rest = text.slice(at, at + 40).split('\n', 1)[0] ?? '';
    if (rest.trim() === '')
      return { at, words: 'unexpected end of file: a closing bracket is missing' };
    const words = isComma ? 'a comma is missing before' : 'invalid JSON starting at:';
    return { at, words: `${words} ${rest.trimEnd()}` };
  }
}

function lineStart(text: string, at: number): number {
  return text.lastIndexOf('\n', at - 1) + 1;
}

function lineOf(text: string, at: number): string {
  const end = text.indexOf('\n', at);
  return text.slice(lineStart(text, at), end < 0 ? text.length : end);
}

/** Returns an error for a missing space after a colon, as in `role:web`, or null if that is not the problem. */
export function missingSpaceError(text: string): string | null {
  const [, name, value] = /^([A-Za-z][\w-]*):([^\s/:][^\s:]*)/.exec(text) ?? [];
  return name === undefined
    ? null
    : `a space is missing after the colon; write \`${name}: ${value}\``;
}

function fallbackMessage(message: string, rest: string): string {
  // The parser reports its own stack overflow as a syntax error.
  if (message.includes('call stack')) return 'is nested too deeply';
  return rest.trim() === ''
    ? 'unexpected end of input'
    : `syntax error at ${JSON.stringify(rest.trimEnd())}`;
}
