/**
 * Shell completion. The shell scripts pass the typed words to `trellis __complete`, which prints one candidate per
 * line, followed by a tab and a description. Host, service and role names come from the daemon if it responds in time.
 */
import { findFlag, subcommands } from './args.ts';
import { readContexts } from './contexts/saved.ts';
import { plainText } from '../commands/plain-text.ts';
import { commands } from '../commands/table.ts';
import type { CallName } from '../commands/call.ts';
import {
  type Command,
  type Completer,
  type Flag,
  type Positional,
  globalFlags,
} from '../commands/spec.ts';
import type { Client } from '../commands/client.ts';
import type { Terminal } from '../commands/terminal.ts';
import { findCommand } from '../commands/lookup.ts';

/** Timeout for fetching names from the daemon. It is short because the shell blocks on every Tab press. */
const namesTimeoutMs = 500;

export interface Candidate {
  readonly word: string;
  readonly meaning: string;
}

/**
 * Prints completion candidates for the words after `trellis`, where the last word is the one being typed. Prints
 * `:files` to make the shell complete file names.
 */
export async function complete(
  words: readonly string[],
  terminal: Terminal,
  client: Client,
): Promise<number> {
  const wanted = completionAtCursor(commands, words);
  if (wanted.completer === 'file') {
    terminal.out(':files\n');
    return 0;
  }
  const source =
    wanted.completer === 'context'
      ? readContexts(terminal.env).map(({ name }) => name)
      : wanted.completer;
  const names = source === null ? [] : await fetchCandidates(source, client);
  const found = [...wanted.fixed, ...names].filter(({ word }) => word.startsWith(wanted.typed));
  for (const { word, meaning } of found) {
    terminal.out(`${wanted.before}${word}${meaning === '' ? '' : `\t${meaning}`}\n`);
  }
  return 0;
}

export interface CompletionRequest {
  readonly fixed: readonly Candidate[];
  readonly completer: Completer | null;
  /** The prefix that candidates must start with. */
  readonly typed: string;
  /** Text to prepend to each candidate, such as '--host=' when completing '--host=h'. */
  readonly before: string;
}

/** Determines what can be completed at the cursor position, without contacting the daemon. */
export function completionAtCursor(
  table: readonly Command[],
  given: readonly string[],
): CompletionRequest {
  // Bash splits `--host=h` into three words.
  const words = given.at(-1) === '=' ? [...given, ''] : given;
  const typed = words.at(-1) ?? '';
  const done = words.slice(0, -1).filter((word) => word !== '=');
  const bare = done.filter((word) => !word.startsWith('-'));
  const found = findCommand(table, bare);
  const next = subcommands(table, bare);
  const nothing: CompletionRequest = { fixed: [], completer: null, typed, before: '' };
  const flags = [...(found?.command.flags ?? []), ...globalFlags];
  const previous = done.at(-1);
  const pending = previous === undefined ? undefined : flagOf(flags, previous);
  if (pending !== undefined && pending.kind !== 'boolean' && !previous?.includes('=')) {
    return { ...nothing, completer: pending.complete ?? null };
  }
  if (done.includes('--')) return { ...nothing, completer: 'file' };
  if (typed.startsWith('--') && typed.includes('=')) {
    const equals = typed.indexOf('=');
    const completer = flagOf(flags, typed.slice(0, equals))?.complete ?? null;
    const before = typed.slice(0, equals + 1);
    return { ...nothing, completer, typed: typed.slice(equals + 1), before };
  }
  if (typed.startsWith('-')) return { ...nothing, fixed: flagCandidates(flags, done) };
  if (next.length > 0 && (found === null || found.taken === bare.length)) {
    const fixed = next.map((word) => ({ word, meaning: describeCommand(table, [...bare, word]) }));
    const completer = found === null ? null : completerAt(found.command, 0, '');
    return { ...nothing, fixed, completer };
  }
  if (found === null) return nothing;
  const index = positionalsGiven(found.command, flags, done);
  const completer = completerAt(found.command, index, bare.at(-1) ?? '');
  if (completer === 'help') return { ...nothing, ...helpWords(table, bare.slice(found.taken)) };
  return { ...nothing, completer };
}

/** Completes the arguments of `trellis help`: a command name, or `file` followed by a field name. */
function helpWords(
  table: readonly Command[],
  given: readonly string[],
): Pick<CompletionRequest, 'fixed' | 'completer'> {
  if (given[0] === 'file') return { fixed: [], completer: given.length === 1 ? 'field' : null };
  const next = subcommands(table, given);
  const fixed = next.map((word) => ({ word, meaning: describeCommand(table, [...given, word]) }));
  const file = { word: 'file', meaning: 'Fields of the desired-state file' };
  return { fixed: given.length === 0 ? [...fixed, file] : fixed, completer: null };
}

/** The object kinds that `trellis history` accepts, each with the completer for its names. */
const objectNames = {
  service: 'service',
  host: 'host',
  role: 'role',
  storage: 'storage',
  site: 'site',
  value: 'value',
  file: 'config-file',
  secret: 'secret',
  account: 'account',
  image: 'image',
  setting: ['voters', 'frozen', 'autoApply', 'needs', 'window'],
} as const satisfies Readonly<Record<string, Completer>>;

/** Returns the completer for the positional argument at `index`. `before` is the preceding word. */
function completerAt(command: Command, index: number, before: string): Completer | null {
  const completer = positionalAt(command, index)?.complete ?? null;
  if (completer !== 'object') return completer;
  if (index === 0) return Object.keys(objectNames);
  return index === 1 && Object.hasOwn(objectNames, before)
    ? objectNames[before as keyof typeof objectNames]
    : null;
}

function flagCandidates(flags: readonly Flag[], done: readonly string[]): Candidate[] {
  return flags
    .filter((flag) => isRepeatable(flag) || !done.includes(`--${flag.name}`))
    .map((flag) => ({ word: `--${flag.name}`, meaning: flag.summary }));
}

function isRepeatable(flag: Flag): boolean {
  return flag.kind === 'strings' || flag.kind === 'pairs';
}

function describeCommand(table: readonly Command[], words: readonly string[]): string {
  const found = findCommand(table, words);
  if (found?.taken === words.length) return found.command.summary;
  return `Subcommands: ${subcommands(table, words).join(', ')}`;
}

function flagOf(flags: readonly Flag[], text: string): Flag | undefined {
  return text.startsWith('-') ? findFlag(flags, text) : undefined;
}

/** Counts the positional arguments typed so far, excluding the command name, flags and flag values. */
function positionalsGiven(
  command: Command,
  flags: readonly Flag[],
  done: readonly string[],
): number {
  let count = -command.words.length;
  for (let i = 0; i < done.length; i++) {
    const word = done[i] ?? '';
    if (!word.startsWith('-')) count++;
    else if ((flagOf(flags, word)?.kind ?? 'boolean') !== 'boolean') i++;
  }
  return Math.max(0, count);
}

function positionalAt(command: Command, index: number): Positional | undefined {
  const specs = command.positionals ?? [];
  const last = specs.at(-1);
  return specs[index] ?? (last?.isMany === true ? last : undefined);
}

/**
 * Overrides for where shell completion gets its candidates. By default, it calls the `KIND/ls` operation and uses the
 * `name` field of each row.
 */
const sources: Readonly<
  Record<string, { readonly call?: CallName; readonly field: string; readonly meaning?: string }>
> = {
  instance: { call: 'service/ps', field: 'instance' },
  edit: { call: 'history/ls', field: 'hash', meaning: 'message' },
  value: { call: 'config/ls', field: 'name', meaning: 'description' },
  secret: { field: 'name', meaning: 'description' },
  'config-file': { call: 'file/ls', field: 'name' },
  invite: { field: 'id' },
  conflict: { call: 'conflicts/ls', field: 'id' },
  image: { field: 'reference' },
  lease: { field: 'title' },
  alert: { call: 'cluster/findings', field: 'id' },
};

async function fetchCandidates(completer: Completer, client: Client): Promise<Candidate[]> {
  if (typeof completer !== 'string') return completer.map((word) => ({ word, meaning: '' }));
  if (completer === 'field') {
    const { everyField } = await import('../../crdt/kinds/reference.ts');
    return everyField().map(({ path, type }) => ({ word: path, meaning: type }));
  }
  const { call = `${completer}/ls`, field, meaning } = sources[completer] ?? { field: 'name' };
  try {
    const rows = await client.call(call, {}, { timeoutMs: namesTimeoutMs });
    if (!Array.isArray(rows)) return [];
    return (rows as Record<string, unknown>[]).map((row) => ({
      word: String(row[field]),
      meaning: meaning === undefined ? completer : toSingleLine(row[meaning]),
    }));
  } catch {
    // Offer no names if the daemon is unreachable. Completion must not print errors into the line being typed.
    return [];
  }
}

/** Collapses a description to one line without tabs, because shells read one tab-separated candidate per line. */
function toSingleLine(value: unknown): string {
  return plainText(String(value)).replaceAll(/\s+/g, ' ');
}
