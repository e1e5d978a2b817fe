/** Implements `trellis secret import`. */
import { callOperation, show } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';
import { readNamed } from '../../../daemon/sdk/cli-files.ts';
import { parseSecretsFile } from '../input.ts';

export async function run(run: Run): Promise<number> {
  const { file: given, prefix = '', ...params } = run.params;
  const file = String(given);
  const bytes = file === '-' ? await run.terminal.readInput() : readNamed(file);
  const secrets = parseSecretsFile(bytes, file, String(prefix));
  show(run, await callOperation(run, { ...params, secrets }));
  return 0;
}
