/** Adds the `--env` of the current command to the commands that it suggests, so that they reach the same environment. */
import type { Run } from './spec.ts';
import { shellQuote } from '../../crdt/text.ts';
import { findCommand } from './lookup.ts';

/** For these commands, `--env` means nothing, or something other than the one environment to act in. */
const unscoped: readonly string[] = [
  'init',
  'join',
  'leave',
  'login',
  'logout',
  'operator',
  'link',
  'context',
  'daemon',
  'dev',
  'help',
  'completion',
];

export function withEnvInHints(
  text: string,
  { command, commands, params: { env } }: Pick<Run, 'command' | 'commands' | 'params'>,
): string {
  if (typeof env !== 'string' || unscoped.includes(command.words[0]!)) return text;
  // These involve two environments, so a hint may be meant for the other one.
  if (['promote', 'change publish'].includes(command.words.join(' '))) return text;
  return withEnv(text, env, commands);
}

export function withEnv(text: string, env: string, commands: Run['commands']): string {
  return text.replaceAll(/`trellis ([^`\n]+)`/g, (whole, line: string) => {
    const words = line.split(' ');
    const found = findCommand(commands, words);
    const hasEnv = /--env [^\s=]+( |$)/.test(line);
    if (found === null || hasEnv || unscoped.includes(words[0]!)) return whole;
    if (found.command.isSocketOnly === true || 'withoutEnv' in found.command) return whole;
    // The end of the line may belong to another program.
    const isOpenEnded =
      words.some((word) => ['--', '|', '&&'].includes(word)) ||
      found.command.positionals?.some(({ isRest }) => isRest) === true;
    words.splice(isOpenEnded ? found.taken : words.length, 0, '--env', shellQuote(env));
    return `\`trellis ${words.join(' ')}\``;
  });
}

/** Whether a command's result is a report. Other results can be the user's own content, which must not be altered. */
export function printsReport({ command }: Run): boolean {
  const [group = '', action] = command.words;
  const groups = [
    'status',
    'plan',
    'diff',
    'down',
    'doctor',
    'ps',
    'project',
    'service',
    'host',
    'storage',
  ];
  const isMutation = 'isMutation' in command && command.isMutation === true;
  return isMutation || groups.includes(group) || (action === 'ls' && group !== 'config');
}
