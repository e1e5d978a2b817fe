/**
 * Implements `trellis join`. The invitation code is never a command-line argument, because other users of the machine
 * could read it.
 */
import { ClusterError } from '../../errors.ts';
import { readTextFile } from '../passphrase.ts';
import type { Run } from '../spec.ts';
import { parseTicket } from '../ticket.ts';
import { joinedCluster } from '../views/cluster.ts';
import { callOperation, show } from '../show.ts';

export async function run(run: Run): Promise<number> {
  const { codeFile, caFile, ...params } = run.params;
  const ticket = parseTicket(await readCode(run, codeFile));
  const ca = typeof caFile === 'string' ? { caPem: readTextFile(caFile) } : {};
  show(run, await callOperation(run, { ...ticket, ...params, ...ca }), joinedCluster);
  return 0;
}

/**
 * Reads the invitation code. TRELLIS_CODE takes precedence over standard input, which may be a pipe that is never
 * closed.
 */
async function readCode(run: Run, file: unknown): Promise<string> {
  const fromEnvironment = run.terminal.env['TRELLIS_CODE'];
  delete process.env['TRELLIS_CODE'];
  let code: string;
  if (typeof file === 'string') code = readTextFile(file);
  else if (fromEnvironment !== undefined && fromEnvironment !== '') code = fromEnvironment;
  else if (run.terminal.isInTty) code = await run.terminal.askSecret('Invitation code: ');
  else code = (await run.terminal.readInput()).toString('utf8');
  if (code.trim() === '') {
    const reason =
      'an invitation code is required: provide it with --code-file, TRELLIS_CODE or standard input';
    throw new ClusterError('USAGE', { reason, command: 'join' });
  }
  return code.trim();
}
