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

export interface VariableReport {
  /** Called for a variable that is not set and has no default. */
  unset(name: string): void;
  error(words: string): void;
}

export function unsetVariableMessage(variable: string): string {
  return `variable ${variable} is not set and defaults to an empty string`;
}

export type Variables = Readonly<Record<string, string>>;

const name = /^[A-Za-z_][A-Za-z0-9_]*/;
const depthMax = 16;
/** Limits how much interpolation can grow a string. Variables that refer to each other can double a value on every line. */
const growthMax = 1 << 20;

export function replaceVariables(text: string, values: Variables, report: VariableReport): string {
  return text.includes('$') ? new Replacement(values, report).all(text, 0) : text;
}

class Replacement {
  readonly #values: Variables;
  readonly #report: VariableReport;

  constructor(values: Variables, report: VariableReport) {
    this.#values = values;
    this.#report = report;
  }

  all(text: string, depth: number): string {
    if (depth > depthMax) {
      this.#report.error('variables are nested too deeply');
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
          this.#report.error('${ has no closing }; write $$ for a literal $');
          return out;
        }
        out += this.#braced(text.slice(dollar + 2, end), depth);
        at = end + 1;
      } else if (plain !== undefined) {
        out += this.#value(plain);
        at = dollar + 1 + plain.length;
      } else {
        out += '$';
        at = dollar + 1;
      }
    }
    if (out.length <= text.length + growthMax) return out + text.slice(at);
    this.#report.error('variables expand to more than 1 MiB; move the data to a file');
    return '';
  }

  #braced(inner: string, depth: number): string {
    const key = name.exec(inner)?.[0] ?? '';
    const [, operator, other = ''] = /^(:?[-?+]|$)([\s\S]*)$/.exec(inner.slice(key.length)) ?? [];
    if (key === '' || operator === undefined) {
      this.#report.error(`\${${inner}} is not a valid variable; write $$ for a literal $`);
      return '';
    }
    if (operator === '') return this.#value(key);
    const value = this.#own(key);
    const isGiven = value !== undefined && (value !== '' || !operator.startsWith(':'));
    if (operator.endsWith('+')) return isGiven ? this.all(other, depth + 1) : '';
    if (isGiven) return value;
    if (operator.endsWith('-')) return this.all(other, depth + 1);
    const words = this.all(other, depth + 1);
    this.#report.error(`${key}: ${words === '' ? 'this variable must be set' : words}`);
    return '';
  }

  #value(key: string): string {
    const value = this.#own(key);
    if (value === undefined) this.#report.unset(key);
    return value ?? '';
  }

  #own(key: string): string | undefined {
    return Object.hasOwn(this.#values, key) ? this.#values[key] : undefined;
  }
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
