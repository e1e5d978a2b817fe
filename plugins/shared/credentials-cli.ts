/** Runs a command that has `--credentials-file`. Credentials never appear on a command line, where other users could see them. */
import { callOperation, printAnswer, readFileText, type Run } from '../../daemon/sdk/cli.ts';

export async function run(run: Run): Promise<number> {
  const { credentialsFile, ...params } = run.params;
  const file =
    typeof credentialsFile === 'string' ? await readFileText(run, credentialsFile) : null;
  printAnswer(run, await callOperation(run, { ...params, credentials: file?.text }));
  return 0;
}
