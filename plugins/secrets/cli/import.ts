/** Implements `trellis secret import`. */
import { parseSecretsFile } from '../input.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import { readNamed } from '../../../daemon/compose/named-files.ts';

export async function run(run: Run): Promise<number> {
  const { file: given, prefix = '', ...params } = run.params;
  const file = String(given);
  const bytes = file === '-' ? await run.terminal.readInput() : readNamed(file);
  const secrets = parseSecretsFile(bytes, file, String(prefix));
  printAnswer(run, await callOperation(run, { ...params, secrets }));
  return 0;
}
