/** Generates help text from the command table. */
import { findCommand, subcommands } from './args.ts';
import type { Command, Flag, Positional, Section } from './spec.ts';
import { globalFlags, sections } from './spec.ts';
import type { Style } from './terminal.ts';

const sectionTitles: Readonly<Record<Section, string>> = {
  cluster: 'Cluster and access',
  hosts: 'Hosts and roles',
  'desired state': 'Desired state',
  services: 'Services',
  sites: 'Sites and firewall',
  leases: 'Storage, leases and environments',
  looking: 'Monitoring',
  tools: 'Tools',
};

/** Formats the list of all commands that `trellis help` prints. */
export function overview(table: readonly Command[], style: Style): string {
  const lines = [
    'Trellis runs containers on a cluster of Docker hosts. You can run these commands on any host.',
    '',
  ];
  lines.push('Usage: trellis COMMAND [ARGUMENTS] [FLAGS]', '');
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
  const rows = members.map((command) => [usage(command), command.summary] as const);
  return `${style.bold(`trellis ${words.join(' ')}`)}\n\n${columns(rows).join('\n')}\n`;
}

/** Formats the help for one command, as printed by `trellis help COMMAND`. */
export function commandHelp(table: readonly Command[], command: Command, style: Style): string {
  const lines = [`trellis ${command.words.join(' ')}: ${command.summary}`, ''];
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
  const parts: string[] = [...command.words];
  for (const positional of command.positionals ?? []) parts.push(positionalUsage(positional));
  return parts.join(' ');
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
