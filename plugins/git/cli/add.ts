/** Implements `trellis git add`. Credentials never appear on a command line, where other users could see them. */
import { readFileText } from '../../../daemon/sdk/cli-files.ts';
import { callOperation, show } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';

export async function run(run: Run): Promise<number> {
  const { credentialsFile, ...params } = run.params;
  const file =
    typeof credentialsFile === 'string' ? await readFileText(run, credentialsFile) : null;
  show(run, await callOperation(run, { ...params, credentials: file?.text }));
  return 0;
}
