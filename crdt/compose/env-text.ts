/**
 * Parses `.env` files and `env_file` files, which share one syntax. `.env` defines variables for interpolation in a
 * Compose file, and `env_file` sets a container's environment.
 *
 * Each line is `NAME=value` or `NAME: value`, with an optional `export` prefix. `#` starts a comment at the start of a
 * line, after a space in a value, or after a closing quote. Single-quoted values are literal except for `\'`. Other
 * values are interpolated, including variables set on earlier lines. Quoted values can span lines, and only a comment
 * may follow them. A name without a value takes the value from the caller's environment.
 *
 * Errors never quote a line or a value, because it may be a password or the rest of a key.
 */
import { FileErrors, errorsMax, type FileError } from '../file/file-tree.ts';
import type { ComposeWarning } from './warnings.ts';
import { replaceVariables, unsetVariableMessage, type Variables } from './variables.ts';

export interface EnvLine {
  readonly name: string;
  /** The value, or null if the line has only a name and the caller's environment does not set it. */
  readonly value: string | null;
  readonly line: number;
  /** Unset variables that the value refers to. They expand to an empty string. */
  readonly unset: readonly string[];
  /** The same names, with null for each that may be part of a password. */
  readonly unsetShown?: readonly (string | null)[];
  /** Whether the line has the form `NAME= # text`, where the text looks like a comment but is the value. */
  readonly isCommentLike?: boolean;
}

const linesMax = 10_000;
const charsMax = 8 << 20;
const assignment = /^\s*(?:export\s+)?([\p{L}\p{N}_.[\]-]+)\s*([=:]|$)[^\S\n]*/u;
const rawAssignment = /^\s*([^\s=]+)(=|\r?$)/;

interface EnvOptions {
  /** `format: raw`: values are taken literally. */
  readonly isRaw?: boolean;
  /** Variables of earlier files, which this text may use and redefine. */
  readonly earlier?: Variables;
  /** Replaces the secret variables that later lines use with markers; see `secrets/markers.ts`. */
  readonly mark?: ((variables: Variables) => Variables) | undefined;
}

/** Parses an env file. Variables in `caller` override variables of the same name in the file. */
export function readEnvText(
  text: string,
  caller: Variables,
  errors: FileErrors,
  { isRaw = false, earlier = {}, mark = (variables) => variables }: EnvOptions = {},
): EnvLine[] {
  const lines = text.replace(/^\uFEFF/, '').split('\n');
  if (lines.length === 1 && /\r./.test(text))
    errors.add(
      { line: 1, column: 1 },
      '',
      'the file uses CR line endings; save it with LF line endings',
    );
  const found: EnvLine[] = [];
  const visible: Record<string, string> = Object.create(null);
  Object.assign(visible, mark({ ...earlier, ...caller }));
  let chars = 0;
  for (let at = 0; at < lines.length && errors.count <= errorsMax; at++) {
    const line = lines[at] ?? '';
    const place = { line: at + 1, column: 1 };
    if (/^\s*(#|$)/.test(line)) continue;
    if (found.length >= linesMax || chars > charsMax) {
      const limit = `${linesMax} variables or ${charsMax >> 20} MiB`;
      errors.add(place, '', `the file has more than ${limit}; move large data to a mounted file`);
      break;
    }
    const [head, name = '', sign = ''] = (isRaw ? rawAssignment : assignment).exec(line) ?? [];
    if (head === undefined) {
      errors.add(place, '', 'the line is not NAME=value');
      continue;
    }
    if (sign.trim() === '') {
      found.push({ name, value: visible[name] ?? null, line: at + 1, unset: [] });
      continue;
    }
    const rest = line.slice(head.length);
    const unset = new Map<string, string | null>();
    const replaced = (raw: string): string =>
      replaceVariables(raw, visible, {
        entry: name,
        unset: (variable, shown) => unset.set(variable, shown),
        error: (words) => {
          if (errors.count <= errorsMax) errors.add(place, name, `${name}: ${words}`);
        },
      });
    const quoted = isRaw ? null : quotedValue(lines, at, rest);
    let value: string;
    if (quoted === null) value = isRaw ? rest.replace(/\r$/, '') : replaced(unquoted(rest));
    else {
      value = quoted.quote === "'" ? withQuotes(quoted.text) : replaced(unescaped(quoted.text));
      at = quoted.lastLine;
      const fault = quoteError(quoted, place.line);
      if (fault !== null) errors.add({ line: at + 1, column: 1 }, name, `${name}: ${fault}`);
    }
    if (!Object.hasOwn(caller, name)) visible[name] = mark({ [name]: value })[name]!;
    chars += value.length;
    const isCommentLike = /\s$/.test(head) && rest.startsWith('#');
    const missing = { unset: [...unset.keys()], unsetShown: [...unset.values()] };
    found.push({ name, value, line: place.line, ...missing, isCommentLike });
  }
  return found;
}

interface Quoted {
  readonly quote: string;
  readonly text: string;
  readonly lastLine: number;
  /** The text after the closing quote, or null if the quote is never closed. */
  readonly after: string | null;
}

/** Reads a quoted value, which may span lines. Returns null if the value does not start with a quote. */
function quotedValue(lines: readonly string[], first: number, rest: string): Quoted | null {
  const quote = rest[0];
  if (quote !== "'" && quote !== '"') return null;
  let text = '';
  let line = rest.slice(1);
  for (let at = first; ; line = lines[++at] ?? '') {
    const end = endOfQuote(line, quote);
    if (end >= 0) {
      const after = line.slice(end + 1).trim();
      return { quote, text: text + line.slice(0, end), lastLine: at, after };
    }
    if (at + 1 >= lines.length) return { quote, text, lastLine: first, after: null };
    text += `${line}\n`;
  }
}

function endOfQuote(line: string, quote: string): number {
  for (let at = 0; at < line.length; at++) {
    if (line[at] === '\\') at++;
    else if (line[at] === quote) return at;
  }
  return -1;
}

/** Returns the syntax error in a quoted value that starts on `line`, or null if there is none. */
function quoteError({ quote, after, lastLine }: Quoted, line: number): string | null {
  if (after === null) return 'the quote is not closed';
  if (after === '' || after.startsWith('#')) return null;
  const begun = lastLine + 1 === line ? '' : ` of the value that starts on line ${line}`;
  return `unexpected text after the closing quote${begun}; escape a quote inside the value as \\${quote}`;
}

/** Unescapes a single-quoted value, in which a backslash is only special before a single quote. */
function withQuotes(text: string): string {
  return text.replaceAll(/\\([\s\S])/g, (pair, letter: string) => (letter === "'" ? letter : pair));
}

function unquoted(rest: string): string {
  return (rest.split(' #', 1)[0] ?? '').trimEnd();
}

const escapes: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  v: '\v',
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
};

function unescaped(text: string): string {
  return text.replaceAll(/\\([abfnrtv"\\$]|0\d{0,3})/g, (_, code: string) => {
    // An escaped dollar sign does not start a variable.
    if (code === '$') return '$$';
    if (/^0[0-3][0-7]{2}$/.test(code)) return String.fromCodePoint(Number.parseInt(code, 8));
    // Docker Compose drops the zero of an incomplete octal escape.
    return escapes[code] ?? `\\${code.slice(1)}`;
  });
}

export function envWarnings(lines: readonly EnvLine[], file: string): ComposeWarning[] {
  const todo = 'put the value in single quotes to keep a literal $';
  const comment =
    'the text starting at # becomes the value, as in Docker Compose; for an empty value, write "" before the comment';
  const encoding =
    'the value is not valid UTF-8, so some characters are lost; save the file as UTF-8';
  return lines.flatMap(({ name, value, line, unsetShown = [], isCommentLike }) =>
    [
      ...unsetShown.map((unset) => ({ message: `${unsetVariableMessage(unset)}; ${todo}`, unset })),
      ...(isCommentLike === true ? [{ message: comment }] : []),
      ...(value?.includes('\uFFFD') === true ? [{ message: encoding }] : []),
    ].map((one) => ({ file, line, path: name, ...one, message: `${name}: ${one.message}` })),
  );
}

interface ReadVariables {
  /** The variables that could be parsed. */
  readonly ok: Variables;
  readonly warnings: readonly ComposeWarning[];
  readonly errors: readonly FileError[];
}

/** Reads variables from `.env` or a similar file. The caller's variables take precedence. */
export function readVariables(text: string, caller: Variables, file = '.env'): ReadVariables {
  return readAllVariables([{ text, fileName: file }], caller);
}

/** Reads variables from several env files. Later files override earlier ones. */
export function readAllVariables(
  files: readonly { readonly text: string; readonly fileName: string }[],
  caller: Variables,
): ReadVariables {
  let own: Variables = {};
  const warnings: ComposeWarning[] = [];
  const faults: FileError[] = [];
  for (const { text, fileName } of files) {
    const errors = new FileErrors(fileName);
    const lines = readEnvText(text, caller, errors, { earlier: own });
    faults.push(...errors.sorted());
    const declared = lines.flatMap(({ name, value }) =>
      value === null ? [] : [[name, value] as const],
    );
    const used = lines.filter(({ name }) => !Object.hasOwn(caller, name));
    own = { ...own, ...Object.fromEntries(declared) };
    warnings.push(...envWarnings(used, fileName));
  }
  return { ok: { ...own, ...caller }, warnings, errors: faults };
}
