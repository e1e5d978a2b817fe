/**
 * Implements `trellis site hash-password`. The password comes from a prompt or standard input, so it never appears on
 * the command line.
 */
import { invalid } from '../../../daemon/base/errors.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Terminal } from '../../../daemon/commands/terminal.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const password = await readPassword(run.terminal);
  printAnswer(run, await callOperation(run, { ...run.params, password }, {}));
  return 0;
}

async function readPassword(terminal: Terminal): Promise<string> {
  if (!terminal.isInTty) return (await terminal.readInput()).toString().replace(/\r?\n$/, '');
  const password = await terminal.askSecret('Password: ');
  if ((await terminal.askSecret('Repeat the password: ')) === password) return password;
  throw invalid('the passwords do not match');
}
