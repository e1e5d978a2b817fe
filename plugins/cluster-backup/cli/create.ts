/** Implements `trellis backup FILE`. */
import { resolve } from 'node:path';
import { subcommands } from '../../../daemon/cli/args.ts';
import { callOperation, show } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/cli/spec.ts';
import { suggestCommand } from '../../../daemon/cli/suggest.ts';
import { ClusterError } from '../../../daemon/errors.ts';

export async function run(run: Run): Promise<number> {
  const file = String(run.params['file']);
  // `trellis backup list` must not write a file named "list".
  const isWord = /^[a-z]{2,}$/.test(file);
  const meant = isWord ? suggestCommand(file, subcommands(run.commands, ['backup'])) : null;
  if (meant !== null) {
    const reason = `did you mean \`trellis backup ${meant}\`? To write a file with this name, use ./${file}`;
    throw new ClusterError('USAGE', { reason, command: 'backup' });
  }
  if (file === '-') {
    const reason = 'a backup cannot go to standard output, because it is read back to verify it';
    throw new ClusterError('USAGE', { reason, command: 'backup create' });
  }
  // The daemon writes the file, and has a different working directory.
  show(run, await callOperation(run, { ...run.params, file: resolve(file) }));
  return 0;
}
