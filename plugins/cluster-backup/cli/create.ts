/** Implements `trellis backup FILE`. */
import { resolve } from 'node:path';
import { callOperation, show } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';

export async function run(run: Run): Promise<number> {
  const file = String(run.params['file']);
  if (file === '-') {
    const reason = 'a backup cannot go to standard output, because it is read back to verify it';
    throw new ClusterError('USAGE', { reason, command: 'backup create' });
  }
  // The daemon writes the file, and has a different working directory.
  show(run, await callOperation(run, { ...run.params, file: resolve(file) }));
  return 0;
}
