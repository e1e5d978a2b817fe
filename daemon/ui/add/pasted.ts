/**
 * Parses text that the user pastes into the new-service form: a `docker run` command, some of its flags, or the
 * `environment` section of a Compose file.
 */
import { isDockerRun, plainName, imageBaseName, readRuns, type Run } from './docker-run.ts';
import { type FormField } from './form-file.ts';
import type { Plain } from './yaml-text.ts';
import { splitPair } from './shell-words.ts';
import { shellQuote, contentLines } from '../../../crdt/text.ts';

export interface PastedForm {
  readonly fields: Partial<Record<FormField, string>>;
  /** Warnings for the user. Each is one sentence without a final period. */
  readonly notes: readonly string[];
}

/**
 * Compose fields that are dropped without a warning, because they make no difference to a service that restarts
 * automatically.
 */
const needless = new Set(['restart', 'stdin_open', 'tty', 'init']);
const elsewhere = 'is not supported by this form; use “Compose file” instead';

/** Parses a `docker run` command or its flags into form fields. Returns null for any other text. */
export function pastedForm(text: string): PastedForm | null {
  const isWhole = isDockerRun(text);
  // A dash followed by a space, as in `- NAME=value`, starts a YAML list item rather than a flag.
  if (!isWhole && !/^\s*-{1,2}[A-Za-z]/.test(text)) return null;
  const read = readRuns(isWhole ? text : `docker run ${text.trim()}`);
  if ('fault' in read) return null;
  const [run, ...others] = read.runs;
  if (run === undefined) return null;
  if (others.length > 0)
    return {
      fields: {},
      notes: [
        `The pasted text defines ${read.runs.length} services; use “Compose file” to add them`,
      ],
    };
  const { fields, notes } = formOf(run);
  const isNothing = Object.keys(fields).length === 0;
  return isNothing ? null : { fields, notes: [...read.notes, ...notes] };
}

function formOf(run: Run): PastedForm {
  const { command, environment, ports, volumes, mem_limit: memory, ...rest } = run.fields;
  const notes = Object.keys(rest).flatMap((field) =>
    needless.has(field) ? [] : `\`${field}\` ${elsewhere}`,
  );
  const take = (items: Plain | undefined, of: (item: Plain) => string | null): string[] =>
    ((items ?? []) as readonly Plain[]).flatMap((item) => {
      const found = of(item);
      if (found === null) notes.push(`\`${stringify(item)}\` ${elsewhere}`);
      return found ?? [];
    });
  const found: Partial<Record<FormField, string>> = {
    name: plainName(run.name || imageBaseName(run.image)),
    image: run.image,
    port: take(ports, portOf).join(' '),
    data: take(volumes, dataOf).join('\n'),
    env: take(environment, (item) => stringify(item).replaceAll('$$', '$')).join('\n'),
    command: ((command ?? []) as readonly string[]).map(shellQuote).join(' '),
    memory: memory === undefined ? '' : stringify(memory),
  };
  const given = Object.entries(found).filter(([, value]) => value !== '');
  return { fields: Object.fromEntries(given), notes };
}

function stringify(item: Plain): string {
  return typeof item === 'object' ? JSON.stringify(item) : String(item);
}

/**
 * Converts a port mapping for the form. Returns null for a mapping like '127.0.0.1:8080:80', because dropping the
 * address would make the port public.
 */
function portOf(item: Plain): string | null {
  return /^(?:\d+:)?\d+(?=(?:\/tcp)?$)/.exec(stringify(item))?.[0] ?? null;
}

/** Returns the container path of a volume, or null for a bind mount. */
function dataOf(item: Plain): string | null {
  if (typeof item !== 'string') return null;
  return /^(?:[A-Za-z0-9][\w.-]*:)?(\/[^:]+)$/.exec(item)?.[1] ?? null;
}

// ---- Compose environment variables ----

export interface PastedVariables {
  /** The variables in the form 'NAME=value'. */
  readonly lines: readonly string[];
  /** Whether the pasted text included the `environment:` line. */
  readonly isHeaded: boolean;
}

/** Parses pasted Compose environment variables. Returns null if the text is something else or needs no conversion. */
export function pastedVariables(text: string): PastedVariables | null {
  const given = contentLines(text);
  const isHeaded = /^environment:$/.test(given[0] ?? '');
  const lines = given.slice(isHeaded ? 1 : 0).map(variableOf);
  if (lines.length === 0 || lines.includes(null)) return null;
  return { lines: lines as string[], isHeaded };
}

/** Parses a line of the form `- NAME=value` or `NAME: value`. */
function variableOf(line: string): string | null {
  const item = /^-\s+(.*)$/.exec(line)?.[1];
  if (item !== undefined) {
    const text = unquoted(item);
    return /^[A-Za-z_][\w.-]*(?==|$)/.test(text) ? splitPair(text).join('=') : null;
  }
  const [, name, value = ''] = /^["']?([A-Za-z_][\w.-]*)["']?:(?:\s+(.*))?$/.exec(line) ?? [];
  return name === undefined ? null : `${name}=${unquoted(value)}`;
}

/** Removes YAML quoting, and converts Compose's escaped `$$` to `$`. */
function unquoted(text: string): string {
  const [, double] = /^"((?:[^"\\]|\\.)*)"/.exec(text) ?? [];
  const [, single] = /^'((?:[^']|'')*)'/.exec(text) ?? [];
  const plain =
    double?.replaceAll(/\\(.)/g, (_, char: string) => (char === 'n' ? '\n' : char)) ??
    single?.replaceAll("''", "'") ??
    text.replace(/\s+#.*$/, '');
  return plain.replaceAll('$$', '$');
}

/**
 * Converts pasted environment variables to the `env` syntax of a desired-state file. `before` is the text up to the
 * cursor. Returns null if no conversion is needed.
 */
export function pastedIntoFile(pasted: string, before: string): string | null {
  const flags = pastedForm(pasted)?.fields.env;
  const found =
    flags === undefined ? pastedVariables(pasted) : { lines: flags.split('\n'), isHeaded: false };
  const isMap = flags === undefined && !/^\s*-\s/m.test(pasted);
  if (found === null || (isMap && !found.isHeaded)) return null;
  const indent = /(?:^|\n)([ ]*)$/.exec(before)?.[1];
  if (indent === undefined) return null;
  const inner = found.isHeaded ? `${indent}  ` : indent;
  const entries = found.lines.map((line) => {
    const at = line.indexOf('=');
    return `${line.slice(0, at)}: ${JSON.stringify(line.slice(at + 1))}`;
  });
  return found.isHeaded
    ? ['env:', ...entries.map((entry) => `${inner}${entry}`)].join('\n')
    : entries.join(`\n${inner}`);
}
