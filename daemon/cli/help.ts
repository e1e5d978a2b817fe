/** Generates help text from the command table. */
import { subcommands } from './args.ts';
import {
  type Command,
  type Flag,
  type Positional,
  type Section,
  sections,
  globalFlags,
} from '../commands/spec.ts';
import type { Style } from '../commands/terminal.ts';
import { findCommand } from '../commands/lookup.ts';

const sectionTitles: Readonly<Record<Section, string>> = {
  cluster: 'Cluster and access',
  hosts: 'Hosts and roles',
  'desired state': 'Desired state',
  services: 'Services',
  sites: 'Sites and firewall',
  leases: 'Storage, leases and environments',
  looking: 'Monitoring',
  tools: 'Tools',
  experimental: 'Experimental (tested only in emulation or against mock servers)',
};

const heading = [
  'Trellis runs containers on a cluster of Docker hosts.',
  '',
  'Usage: trellis COMMAND [ARGUMENTS] [FLAGS]',
  '',
];

const commonCommands: Readonly<Record<string, string>> = {
  init: 'Create a cluster on this host',
  invite: 'Print the command that adds another host',
  'context add': 'Connect to a cluster from a laptop or CI',
  login: 'Log in as an operator',
  apply: 'Deploy a Compose file or a desired-state file',
  down: 'Remove a project, and keep its data',
  status: 'Show the health of the cluster',
  ps: 'List instances and their status',
  logs: 'Show or search logs',
  exec: 'Run a command in a container',
  'site add': 'Publish a service under a domain, with HTTPS',
  ui: 'Print a login link for the web UI',
};

/** Formats `trellis help`, which fits on two screens of 80 by 24: the common commands, and the first word of all others. */
export function overview(table: readonly Command[], style: Style): string {
  const lines = [
    ...heading,
    style.bold('Common commands'),
    ...columns(Object.entries(commonCommands)),
    '',
  ];
  const groups = [...Map.groupBy(table, ({ words }) => words[0]!)];
  for (const section of sections) {
    const names = groups.flatMap(([name, [first]]) => (first!.section === section ? name : []));
    lines.push(style.bold(sectionTitles[section]), ...wrappedList(names, 79));
  }
  const more = columns([
    ['trellis help COMMAND', 'Subcommands, flags and examples'],
    ['trellis help --all', 'All commands, and the global flags'],
    ['trellis help file', 'The fields of a desired-state file'],
  ]);
  return `${[...lines, '', style.bold('More help'), ...more].join('\n')}\n`;
}

/** Formats `trellis help --all`. */
export function allCommands(table: readonly Command[], style: Style): string {
  const lines = [...heading];
  for (const section of sections) {
    lines.push(style.bold(sectionTitles[section]));
    const rows = table
      .filter((command) => command.section === section)
      .map((command) => [usage(command), command.summary] as const);
    lines.push(...columns(rows), '');
  }
  lines.push(style.bold('Global flags'), ...columns(globalFlags.map(flagRow)), '');
  lines.push('Run `trellis help COMMAND` for flags and examples.');
  return `${lines.join('\n')}\n`;
}

/** Formats the help for a command group, as in `trellis host --help`. Returns null if the arguments do not name a group. */
export function groupHelp(
  table: readonly Command[],
  argv: readonly string[],
  style: Style,
): string | null {
  const words = argv.filter((word) => !word.startsWith('-'));
  if (words.length === 0 || findCommand(table, words) !== null) return null;
  if (subcommands(table, words).length === 0) return null;
  const members = table.filter((command) => words.every((word, i) => command.words[i] === word));
  const rows = members.map(groupRow);
  return `${style.bold(`trellis ${words.join(' ')}`)}\n\n${columns(rows).join('\n')}\n`;
}

function groupRow(command: Command): readonly [string, string] {
  const label = command.section === 'experimental' ? ' (experimental)' : '';
  return [usage(command), `${command.summary}${label}`];
}

/** Formats the help for one command, as printed by `trellis help COMMAND`. */
export function commandHelp(table: readonly Command[], command: Command, style: Style): string {
  const lines = [`trellis ${command.words.join(' ')}: ${command.summary}`, ''];
  if (command.section === 'experimental') lines.push(style.bold(sectionTitles.experimental), '');
  lines.push(
    `Usage: trellis ${usage(command)}${(command.flags?.length ?? 0) > 0 ? ' [FLAGS]' : ''}`,
  );
  if (command.about !== undefined) lines.push('', command.about);
  const own = command.flags ?? [];
  if (own.length > 0) lines.push('', style.bold('Flags'), ...columns(own.map(flagRow)));
  const others = globalFlags.filter((flag) => !own.some((mine) => mine.name === flag.name));
  lines.push('', style.bold('Global flags'), ...columns(others.map(flagRow)));
  const more = subcommands(table, command.words);
  if (more.length > 0) {
    const list = more.map((word) => `trellis ${[...command.words, word].join(' ')}`).join(', ');
    lines.push('', `See also: ${list}`);
  }
  lines.push('', style.bold('Examples'), ...command.examples.map((example) => `  ${example}`));
  const aliases = aliasesOf(command);
  if (aliases.length > 0) lines.push('', style.dim(`Also accepted: ${aliases.join(', ')}`));
  if (command.call !== undefined) lines.push('', style.dim(`API: POST /api/v1/${command.call}`));
  return `${lines.join('\n')}\n`;
}

/** Names that the command and its flags had in earlier releases, for readers of older scripts. */
function aliasesOf({ alias, flags = [] }: Command): string[] {
  return [
    ...(alias === undefined ? [] : [`trellis ${alias.join(' ')}`]),
    ...flags.flatMap((flag) =>
      flag.alias === undefined ? [] : `--${flag.alias} for --${flag.name}`,
    ),
  ];
}

export function usage(command: Command): string {
  return [...command.words, ...(command.positionals ?? []).map(positionalUsage)].join(' ');
}

function positionalUsage(positional: Positional): string {
  if (positional.isRest === true) return `-- ${positional.name}…`;
  const name = positional.isMany === true ? `${positional.name}…` : positional.name;
  return positional.isOptional === true ? `[${name}]` : name;
}

function flagRow(flag: Flag): readonly [string, string] {
  const short = flag.short === undefined ? '' : `-${flag.short}, `;
  const value = flag.kind === 'boolean' ? '' : ` ${flag.value ?? 'VALUE'}`;
  return [`${short}--${flag.name}${value}`, flag.summary];
}

const leftColumnMax = 34;

export function columns(rows: readonly (readonly [string, string])[]): string[] {
  const width = Math.min(leftColumnMax, Math.max(0, ...rows.map(([left]) => left.length)));
  return rows.map(([left, right]) =>
    left.length > width
      ? `  ${left}\n  ${' '.repeat(width)}  ${right}`
      : `  ${left.padEnd(width)}  ${right}`,
  );
}

/** Joins words with commas into indented lines of at most `width` characters. A longer word gets its own line. */
export function wrappedList(words: readonly string[], width: number): string[] {
  const lines = new RegExp(String.raw`\S.{0,${Math.max(0, width - 3)}}(?= |$)|\S+`, 'g');
  return [...words.join(', ').matchAll(lines)].map(([line]) => `  ${line}`);
}
