/** Implements `trellis backup FILE`. */
import { resolve } from 'node:path';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const file = String(run.params['file']);
  if (file === '-') {
    const reason = 'a backup cannot go to standard output, because it is read back to verify it';
    throw new ClusterError('USAGE', { reason, command: 'backup create' });
  }
  // The daemon writes the file, and has a different working directory.
  printAnswer(run, await callOperation(run, { ...run.params, file: resolve(file) }));
  return 0;
}
