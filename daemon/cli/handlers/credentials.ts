/** Runs a command that has `--credentials-file`. Credentials never appear on a command line, where other users could see them. */
import type { Run } from '../../commands/spec.ts';
import { readFileText } from '../desired-input.ts';
import { callOperation, printAnswer } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { credentialsFile, ...params } = run.params;
  const file =
    typeof credentialsFile === 'string' ? await readFileText(run, credentialsFile) : null;
  printAnswer(run, await callOperation(run, { ...params, credentials: file?.text }));
  return 0;
}
