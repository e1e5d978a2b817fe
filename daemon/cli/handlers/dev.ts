/**
 * Implements `trellis dev` by running bootstrap/local-cluster/dev.ts as a child process, because it needs far more code
 * than the CLI loads.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ClusterError } from '../../base/errors.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const main = fileURLToPath(new URL('../../../bootstrap/local-cluster/dev.ts', import.meta.url));
  if (!existsSync(main)) {
    throw new ClusterError('NOT_SUPPORTED', {
      feature: '`trellis dev` outside a source checkout (inside one, run `npx trellis dev`)',
      place: 'the command line',
    });
  }
  const words = run.command.words.slice(1);
  const nodes = run.params['nodes'];
  const args = [main, ...words, ...(typeof nodes === 'number' ? ['-n', String(nodes)] : [])];
  if (typeof run.params['host'] === 'string') args.push(run.params['host']);
  if (run.options.isJson) args.push('--json');
  if (run.options.isConfirmed) args.push('--yes');
  const child = spawn(process.execPath, args, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}
