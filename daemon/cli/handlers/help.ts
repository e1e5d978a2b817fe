/** Implements `trellis help [COMMAND]` and `trellis help file [FIELD]`. */
import { parseArgs, rejectForeignCommand } from '../args.ts';
import { allCommands, commandHelp, groupHelp, overview } from '../help.ts';
import type { Run } from '../../commands/spec.ts';
import { findCommand, usageError } from '../../commands/lookup.ts';

export async function run(run: Run): Promise<void> {
  const { params, terminal } = run;
  const words = (params['words'] as readonly string[] | undefined) ?? [];
  // `help file put` asks about the `file put` command, not about a field of the desired-state file.
  const isOfFile = words[0] === 'file' && findCommand(run.commands, words) === null;
  if (isOfFile || params['schema'] === true) {
    const { helpFile } = await import('./help-file.ts');
    return helpFile(run, words.slice(1));
  }
  rejectForeignCommand(words);
  terminal.out(helpText(run, words));
}

function helpText({ commands, terminal, params }: Run, words: readonly string[]): string {
  const { style } = terminal;
  if (words.length === 0) return (params['all'] === true ? allCommands : overview)(commands, style);
  const found = findCommand(commands, words);
  if (found !== null && found.taken === words.length) {
    return commandHelp(commands, found.command, style);
  }
  const group = groupHelp(commands, words, style);
  if (group !== null) return group;
  // Let the parser throw its error, which names the unknown word and suggests a close match.
  parseArgs(commands, [...words, '--help']);
  throw usageError(`unknown command \`${words.join(' ')}\``, '');
}
