/**
 * Parses a command line into a command and its parameters. The parser does not read the environment or files, or
 * contact the daemon.
 *
 * Flags may appear anywhere before `--`, and everything after `--` is positional. For commands such as `exec`, whose
 * last argument is marked `isRest`, the rest of the command line is passed on unparsed.
 */
import { durationMs } from '../../crdt/durations.ts';
import { ClusterError } from '../base/errors.ts';
import { dockerEquivalent } from './docker-equivalents.ts';
import { suggest, suggestCommand } from '../base/suggest.ts';
import { type Command, type Flag, type Positional, globalFlags } from '../commands/spec.ts';
import type { Params } from '../commands/client.ts';
import { findCommand, namesOfCommand, usageError, camelCase } from '../commands/lookup.ts';

export interface Parsed {
  readonly command: Command;
  readonly params: Params;
  readonly globals: {
    readonly isJson: boolean;
    readonly isConfirmed: boolean;
    readonly isHelp: boolean;
    readonly socket: string | null;
    readonly context?: string | undefined;
    readonly confirmedEnv?: string | undefined;
  };
}

/** Parses a command line. Throws a USAGE error for invalid input, with a suggestion if there is a close match. */
export function parseArgs(table: readonly Command[], argv: readonly string[]): Parsed {
  const { command, rest } = locate(table, argv);
  const scan = scanFlags(command, rest);
  const globals = {
    isJson: scan.values.get('json') === true,
    isConfirmed: scan.values.get('yes') === true,
    isHelp: scan.values.get('help') === true,
    socket: (scan.values.get('socket') as string | undefined) ?? null,
    context: scan.values.get('context') as string | undefined,
    confirmedEnv: scan.values.get('confirm-env') as string | undefined,
  };
  const params: Record<string, unknown> = {};
  for (const flag of [...globalFlags, ...(command.flags ?? [])]) {
    if (flag.name !== 'env' && command.flags?.includes(flag) !== true) continue;
    const value = scan.values.get(flag.name);
    if (value !== undefined) params[flag.param ?? camelCase(flag.name)] = value;
    if (flag.further !== undefined && scan.values.has(flag.further))
      params[flag.further] = scan.values.get(flag.further);
  }
  if (!globals.isHelp) Object.assign(params, bindPositionals(command, scan.positionals));
  return { command, params, globals };
}

/** Finds the command in the arguments. Global flags may come before the command name. */
function locate(table: readonly Command[], argv: readonly string[]) {
  const before: string[] = [];
  let i = 0;
  for (; i < argv.length && (argv[i] ?? '').startsWith('-') && argv[i] !== '--'; i++) {
    const text = argv[i] ?? '';
    before.push(text);
    const flag = findFlag(globalFlags, text.replace(/=.*$/s, ''));
    if (flag === undefined) throw unknownFirstFlag(table, text, argv.slice(i + 1));
    if (flag.kind !== 'boolean' && !text.includes('=') && i + 1 < argv.length) {
      before.push(argv[++i] ?? '');
    }
  }
  const words = argv.slice(i);
  const found = findCommand(table, words) ?? impliedCommand(table, words);
  if (found === null) throw unknownCommand(table, words);
  const rest = words.slice(found.taken);
  const next = rest[0];
  const siblings = subcommands(table, found.command.words);
  // `invite` and `plan` are commands that also have subcommands, so an extra word after them is probably a mistyped
  // subcommand.
  if (siblings.length > 0 && next !== undefined && !next.startsWith('-')) {
    if ((found.command.positionals?.length ?? 0) === 0) throw unknownCommand(table, words);
  }
  return { command: found.command, rest: [...before, ...rest] };
}

/** Finds the command for input such as `backup shop.backup`. A plain word is more likely a mistyped subcommand. */
function impliedCommand(
  table: readonly Command[],
  [group, ...rest]: readonly string[],
): ReturnType<typeof findCommand> {
  const command = table.find(({ words, isImpliedByFile }) => isImpliedByFile && words[0] === group);
  const flags = [...(command?.flags ?? []), ...globalFlags];
  const first = rest.find((word) => findFlag(flags, word)?.kind !== 'boolean') ?? '';
  return command !== undefined && /^(?!-).*[./]/.test(first) ? { command, taken: 1 } : null;
}

function unknownFirstFlag(
  table: readonly Command[],
  text: string,
  after: readonly string[],
): ClusterError {
  const name = text.replace(/=.*$/s, '');
  const command = table.find(
    (one) =>
      namesOfCommand(one).some((words) => words.every((word) => after.includes(word))) &&
      findFlag(one.flags ?? [], name) !== undefined,
  );
  if (command !== undefined) {
    const words = command.words.join(' ');
    return usageError(`${name} must come after the command: \`trellis ${words} ${text} …\``, words);
  }
  const known = ['version', ...globalFlags.map((flag) => flag.name)];
  const near = name === '-v' ? 'version' : suggest(name.replace(/^-+/, ''), known);
  const hint = name.length > 2 || name === '-v' ? near : null;
  return usageError(`unknown flag ${text}${hint === null ? '' : `, did you mean --${hint}?`}`, '');
}

export function subcommands(table: readonly Command[], words: readonly string[]): string[] {
  const members = table.filter((command) => words.every((word, i) => command.words[i] === word));
  return [...new Set(members.flatMap((command) => command.words[words.length] ?? []))];
}

function unknownCommand(table: readonly Command[], words: readonly string[]): ClusterError {
  const known: string[] = [];
  for (const word of words) {
    if (!subcommands(table, known).includes(word)) break;
    known.push(word);
  }
  const choices = subcommands(table, known);
  const word = words[known.length];
  const group = known.join(' ');
  if (word === undefined || word.startsWith('-')) {
    const what = known.length === 0 ? 'a command' : `a subcommand of \`trellis ${group}\``;
    const reason = `${what} is required; choose one of ${choices.join(', ')}`;
    return usageError(reason, group);
  }
  const typed = `unknown command \`trellis ${[...known, word].join(' ')}\``;
  const here =
    known.length === 0
      ? (suggestHostCommand(table, words) ??
        suggestListCommand(table, word) ??
        dockerEquivalent(word))
      : null;
  if (here !== null) return usageError(`${typed}; use ${here}`, group);
  const near = suggestCommand(word, choices);
  if (near !== null)
    return usageError(`${typed}, did you mean \`trellis ${[...known, near].join(' ')}\`?`, group);
  const own = findCommand(table, known)?.command;
  if (own?.words.length === known.length && known.length > 0) return unexpectedArgument(own, word);
  // Some service operations are top-level commands, so suggest `trellis logs` for `trellis service logs`.
  const other = findCommand(table, [word]) === null ? null : `\`trellis ${word}\``;
  const instead = group === 'service' ? (other ?? dockerEquivalent(word)) : other;
  return usageError(`${typed}${instead === null ? '' : `; use ${instead}`}`, group);
}

/**
 * Suggests the `trellis host` command for input such as `trellis node drain`, since other tools call hosts nodes.
 * Returns null if there is no such command.
 */
function suggestHostCommand(
  table: readonly Command[],
  [group, word = '']: readonly string[],
): string | null {
  if (group !== 'node' && group !== 'nodes' && group !== 'hosts') return null;
  const own = suggestCommand(word, subcommands(table, ['host']));
  return word === '' || own === null ? null : `\`trellis host ${own}\``;
}

/** Suggests the `ls` command for a plural noun such as `trellis hosts`. Returns null if there is no such command. */
function suggestListCommand(table: readonly Command[], word: string): string | null {
  const one = word.replace(/s$/, '');
  const isListed = one !== word && findCommand(table, [one, 'ls'])?.taken === 2;
  return isListed ? `\`trellis ${one} ls\`` : null;
}

function unexpectedArgument(command: Command, word: string | undefined): ClusterError {
  const words = command.words.join(' ');
  const isFile = command.flags?.some(({ name, short }) => name === 'file' && short === 'f');
  const hint = isFile === true ? `; to pass a file, use -f: \`trellis ${words} -f ${word}\`` : '';
  const reason = `\`trellis ${words}\` does not accept the argument ${JSON.stringify(word)}${hint}`;
  return usageError(reason, words);
}

type FlagValue = boolean | string | number | string[] | Record<string, string | null>;

interface Scan {
  readonly command: Command;
  /** The command's flags, followed by the global ones. */
  readonly flags: readonly Flag[];
  readonly values: Map<string, FlagValue>;
  readonly positionals: string[];
}

function scanFlags(command: Command, words: readonly string[]): Scan {
  const flags = [...(command.flags ?? []), ...globalFlags];
  const scan: Scan = { command, flags, values: new Map(), positionals: [] };
  const fixed = (command.positionals ?? []).filter(
    (positional) => positional.isRest !== true,
  ).length;
  const hasRest = fixed < (command.positionals?.length ?? 0);
  for (let i = 0; i < words.length; i++) {
    const word = words[i] ?? '';
    if (word === '--' || (hasRest && scan.positionals.length === fixed && !word.startsWith('-'))) {
      scan.positionals.push(...words.slice(word === '--' ? i + 1 : i));
      break;
    }
    if (!word.startsWith('-') || word === '-') {
      scan.positionals.push(word);
      continue;
    }
    for (const part of splitShort(flags, word)) i += parseFlag(scan, part, words[i + 1]);
  }
  return scan;
}

/** Splits combined short flags. For example, '-fn20' becomes '-f' and '-n20' if `-f` takes no value. */
function splitShort(flags: readonly Flag[], word: string): string[] {
  if (word.startsWith('--') || word.length <= 2) return [word];
  const first = findFlag(flags, word.slice(0, 2));
  if (first?.kind !== 'boolean') return [word];
  return [word.slice(0, 2), ...splitShort(flags, `-${word.slice(2)}`)];
}

/** Parses and stores one flag, and returns how many of the following arguments it consumed. */
function parseFlag(
  { command, flags, values }: Scan,
  word: string,
  next: string | undefined,
): number {
  const form = word.startsWith('--') ? /^([^=]*)(?:=(.*))?$/s : /^(..)(.+)?$/s;
  const [, name = word, inline] = form.exec(word) ?? [];
  const found = findFlag(flags, name);
  if (found === undefined) throw unknownFlag(command, flags, name);
  const isPair = (inline ?? next ?? '').includes('=');
  const flag = (isPair ? flags.find(({ pairsOf }) => pairsOf === found.name) : undefined) ?? found;
  const place = command.words.join(' ');
  if (flag.kind === 'boolean') {
    if (inline !== undefined && !['true', 'false'].includes(inline))
      throw usageError(`--${flag.name} does not take a value`, place);
    values.set(flag.name, inline !== 'false');
    return 0;
  }
  const text = inline ?? next;
  if (text === undefined || (inline === undefined && text.startsWith('--'))) {
    const reason = `--${flag.name} requires a value (${flag.value ?? 'VALUE'})`;
    throw usageError(reason, place);
  }
  const isSecond = values.has(flag.name) && !['strings', 'pairs', 'variables'].includes(flag.kind);
  if (isSecond && flag.further !== undefined) {
    values.set(flag.further, [...((values.get(flag.further) ?? []) as string[]), text]);
    return inline === undefined ? 1 : 0;
  }
  if (isSecond) throw usageError(`--${flag.name} can be given only once`, place);
  const value = flagValue(flag, text, values.get(flag.name));
  if (value === null) {
    const reason = `invalid value ${JSON.stringify(text)} for --${flag.name}: ${expectedValueHints[flag.kind]}`;
    throw usageError(reason, place);
  }
  values.set(flag.name, value);
  return inline === undefined ? 1 : 0;
}

const expectedValueHints = {
  string: 'expected a string',
  strings: 'expected a string',
  integer: 'expected an integer',
  duration: 'expected a duration such as 90, 500ms, 30s, 5m or 1h',
  pairs: 'expected NAME=VALUE',
  variables: 'expected NAME=VALUE or NAME',
} as const;

function flagValue(flag: Flag, text: string, before: FlagValue | undefined): FlagValue | null {
  if (flag.kind === 'string') return text;
  if (flag.kind === 'integer') return /^-?\d{1,15}$/.test(text) ? Number(text) : null;
  if (flag.kind === 'duration') return parseDurationMs(text);
  if (flag.kind === 'strings') {
    // Host and role names cannot contain commas, so one flag can take a comma-separated list. Some operations split
    // the list themselves.
    const isNames = (flag.complete === 'host' || flag.complete === 'role') && flag.value !== 'H,…';
    const values = isNames ? text.split(',').filter((name) => name !== '') : [text];
    return [...((before as string[] | undefined) ?? []), ...values];
  }
  const equals = text.indexOf('=');
  const pairs = (before as Record<string, string | null> | undefined) ?? {};
  if (flag.kind === 'variables' && equals < 0 && text !== '') return { ...pairs, [text]: null };
  if (equals < 1) return null;
  return { ...pairs, [text.slice(0, equals)]: text.slice(equals + 1) };
}

/**
 * Parses a duration into milliseconds, treating a bare number as seconds. Returns null if the text is not a valid
 * duration.
 */
export function parseDurationMs(text: string): number | null {
  const ms = /^\d{1,12}(?:\.\d{1,6})?$/.test(text) ? Number(text) * 1_000 : durationMs(text);
  return ms === null ? null : Math.round(ms);
}

export function findFlag(flags: readonly Flag[], text: string): Flag | undefined {
  if (text.startsWith('--'))
    return flags.find(({ name, alias }) => name === text.slice(2) || alias === text.slice(2));
  return flags.find((flag) => flag.short !== undefined && flag.short === text.slice(1));
}

function unknownFlag(command: Command, flags: readonly Flag[], name: string): ClusterError {
  const known = flags.map((flag) => flag.name);
  const near = name.startsWith('--') ? suggest(name.slice(2), known) : null;
  const words = command.words.join(' ');
  const ofValue = /^-\d/.test(name) ? '; put `--` before an argument that starts with a dash' : '';
  const hint = near === null ? ofValue : `, did you mean --${near}?`;
  const reason = `\`trellis ${words}\` has no flag ${name}${hint}`;
  return usageError(reason, words);
}

function bindPositionals(command: Command, given: readonly string[]): Record<string, unknown> {
  const specs: readonly Positional[] = command.positionals ?? [];
  const out: Record<string, unknown> = {};
  const words = command.words.join(' ');
  let at = 0;
  for (const spec of specs) {
    const isMany = spec.isMany === true || spec.isRest === true;
    const after = specs.slice(specs.indexOf(spec) + 1).filter((other) => other.isOptional !== true);
    const values = isMany ? given.slice(at, given.length - after.length) : given.slice(at, at + 1);
    at += values.length;
    if (values.length === 0) {
      if (spec.isOptional === true) continue;
      throw usageError(`${spec.name} is required`, words);
    }
    const isInteger = spec.kind === 'integer' && /^-?\d{1,15}$/.test(values[0]!);
    out[spec.param] = isMany ? values : isInteger ? Number(values[0]) : values[0];
  }
  if (at < given.length) throw unexpectedArgument(command, given[at]);
  return out;
}

/** Command names that people may expect, with what to use instead. */
const replacements = new Map<string, readonly [command: string, advice: string]>([
  ['branch', ['change', 'label edits with --change NAME, or collect them with --draft NAME']],
  ['release', ['change', 'bundle changes with `trellis change publish NAME`']],
  ['recommend', ['plan advise', 'get recommendations with `trellis plan advise`']],
]);

/** Throws a usage error if `argv` names one of these commands. */
export function rejectForeignCommand(argv: readonly string[]): void {
  const name = argv.find((word) => !word.startsWith('-')) ?? '';
  const replacement = replacements.get(name);
  if (replacement === undefined) return;
  const [command, advice] = replacement;
  throw usageError(`there is no \`trellis ${name}\`: ${advice}`, command);
}
