/**
 * Interpolates `$X` and `${X…}` in the strings of a Compose file:
 *
 * | Form | Result |
 * |---|---|
 * | `$X`, `${X}` | the value, or an empty string and a warning if unset |
 * | `${X:-text}`, `${X-text}` | `text` if empty or unset; `text` if unset |
 * | `${X:?message}`, `${X?message}` | an error with that message in the same cases |
 * | `${X:+text}`, `${X+text}` | `text` if set and not empty; `text` if set |
 * | `$$` | a literal `$` |
 *
 * Forms can be nested. Anything else is left unchanged: `$2a$` starts a password hash, not a variable.
 */
import { variablesInPasswords } from './secrets/guess.ts';

export interface VariableReport {
  /** The name of the entry whose value is the text. Messages omit what may be part of a password. */
  readonly entry?: string;
  /** Called for a variable that is not set and has no default. `shown` is null if its name must be hidden. */
  unset(name: string, shown: string | null): void;
  error(words: string): void;
}

export function unsetVariableMessage(variable: string | null): string {
  return variable === null
    ? 'the text after a $ is read as a variable that is not set, and is dropped'
    : `variable ${variable} is not set and defaults to an empty string`;
}

export type Variables = Readonly<Record<string, string>>;

/** What the cluster stores about the variables of a project. */
export interface StoredVariables {
  /** The variables that take the place of `.env`. Null stands for the secret PROJECT.NAME. Viewers get only the secrets' names. */
  readonly variables: Readonly<Record<string, string | null>>;
  /** The names of the variables that are stored for one service, by service. */
  readonly overrides: Readonly<Record<string, readonly string[]>>;
  /** The secrets that hold the values of stored variables. */
  readonly secrets: readonly string[];
  /**
   * The variables that came from an `env_file`, as 'SERVICE NAME PATH'. The path is * if it is unknown, and the service is *
   * for a file that was stored for the whole project.
   */
  readonly fromEnvFiles: readonly string[];
}

const name = /^[A-Za-z_][A-Za-z0-9_]*/;
const afterName = /^(:?[-?+]|$)([\s\S]*)$/;
const depthMax = 16;
/** Limits how much interpolation can grow a string. Variables that refer to each other can double a value on every line. */
const growthMax = 1 << 20;

interface Scope {
  readonly values: Variables;
  readonly report: VariableReport;
  /** The variables that messages must not name. */
  readonly hidden: ReadonlySet<string>;
}

export function replaceVariables(text: string, values: Variables, report: VariableReport): string {
  if (!text.includes('$')) return text;
  const hidden = variablesInPasswords(report.entry ?? '', text);
  return expand(text, { values, report, hidden }, 0);
}

function expand(text: string, scope: Scope, depth: number): string {
  if (depth > depthMax) {
    scope.report.error('variables are nested too deeply');
    return '';
  }
  let out = '';
  let at = 0;
  for (let dollar = text.indexOf('$'); dollar >= 0; dollar = text.indexOf('$', at)) {
    if (out.length > text.length + growthMax) break;
    out += text.slice(at, dollar);
    const rest = text.slice(dollar + 1);
    const plain = name.exec(rest)?.[0];
    if (rest.startsWith('$')) {
      out += '$';
      at = dollar + 2;
    } else if (rest.startsWith('{')) {
      const end = endOf(text, dollar + 2);
      if (end < 0) {
        scope.report.error('${ has no closing }; write $$ for a literal $');
        return out;
      }
      out += expandBraced(text.slice(dollar + 2, end), scope, depth);
      at = end + 1;
    } else if (plain !== undefined) {
      out += valueOf(plain, scope);
      at = dollar + 1 + plain.length;
    } else {
      out += '$';
      at = dollar + 1;
    }
  }
  if (out.length <= text.length + growthMax) return out + text.slice(at);
  scope.report.error('variables expand to more than 1 MiB; move the data to a file');
  return '';
}

/** Expands the text between `${` and `}`. */
function expandBraced(inner: string, scope: Scope, depth: number): string {
  const key = name.exec(inner)?.[0] ?? '';
  const [, operator, other = ''] = afterName.exec(inner.slice(key.length)) ?? [];
  if (key === '' || operator === undefined) {
    scope.report.error('the text in ${…} is not a valid variable; write $$ for a literal $');
    return '';
  }
  if (operator === '') return valueOf(key, scope);
  const value = Object.hasOwn(scope.values, key) ? scope.values[key] : undefined;
  const isGiven = value !== undefined && (value !== '' || !operator.startsWith(':'));
  if (operator.endsWith('+')) return isGiven ? expand(other, scope, depth + 1) : '';
  if (isGiven) return value;
  if (operator.endsWith('-')) return expand(other, scope, depth + 1);
  // The author's message is not expanded, because it may refer to a password.
  scope.report.error(
    scope.hidden.has(key)
      ? 'the text in ${…} is read as a variable that must be set; write $$ for a literal $'
      : `${key}: ${other === '' ? 'this variable must be set' : other}`,
  );
  return '';
}

export interface VariableUse {
  readonly name: string;
  /** Such as ':-', or '' for `$NAME` and `${NAME}`. */
  readonly operator: string;
  /** The text after the operator, which can use further variables. */
  readonly other: string;
}

/** Replaces each use of a variable that is not nested in another, and keeps all other text as it is written. */
export function rewriteVariables(text: string, rewrite: (use: VariableUse) => string): string {
  let out = '';
  let at = 0;
  for (let dollar = text.indexOf('$'); dollar >= 0; dollar = text.indexOf('$', at)) {
    const isBraced = text[dollar + 1] === '{';
    const end = isBraced ? endOf(text, dollar + 2) : text.length;
    if (end < 0) break;
    const inner = text.slice(dollar + (isBraced ? 2 : 1), end);
    const key = name.exec(inner)?.[0] ?? '';
    const [, operator, other = ''] = afterName.exec(isBraced ? inner.slice(key.length) : '') ?? [];
    const isUse = key !== '' && operator !== undefined;
    const next = isBraced ? end + 1 : dollar + 1 + (inner.startsWith('$') ? 1 : key.length);
    out += isUse
      ? text.slice(at, dollar) + rewrite({ name: key, operator, other })
      : text.slice(at, next);
    at = next;
  }
  return out + text.slice(at);
}

/** Lists the uses of variables in a text. `isNested` is set for those in the default of another. */
export function variablesIn(text: string, depth = 0): (VariableUse & { isNested: boolean })[] {
  const uses: VariableUse[] = [];
  if (depth <= depthMax) rewriteVariables(text, (use) => String(uses.push(use)));
  return uses.flatMap((use) => [
    { ...use, isNested: depth > 0 },
    ...variablesIn(use.other, depth + 1),
  ]);
}

function valueOf(key: string, { values, report, hidden }: Scope): string {
  const value = Object.hasOwn(values, key) ? values[key] : undefined;
  if (value === undefined) report.unset(key, hidden.has(key) ? null : key);
  return value ?? '';
}

/**
 * Index of the brace that closes the variable whose name starts at `from`, or -1. Docker Compose counts every `{`, skips the character
 * after it, and takes the last `}` of the line if the braces do not balance.
 */
function endOf(text: string, from: number): number {
  let open = 1;
  let last = -1;
  let isSkipped = false;
  for (let at = from; at < text.length && (text[at] !== '\n' || last < 0); at++) {
    const letter = text[at];
    if (letter === '}') last = at;
    if (isSkipped) isSkipped = false;
    else if (letter === '}' && --open === 0) return at;
    else if (letter === '{') {
      open++;
      isSkipped = true;
    }
  }
  return last;
}
