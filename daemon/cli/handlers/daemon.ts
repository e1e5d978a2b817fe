/**
 * Fallback handler for `trellis daemon`. The installed `trellis` command never reaches it, because it starts the daemon
 * as a separate program.
 */
import { ClusterError } from '../../base/errors.ts';

export function run(): Promise<number> {
  const reason =
    'start the daemon with the installed `trellis` command or with `node daemon/main.ts daemon`';
  return Promise.reject(new ClusterError('USAGE', { reason, command: 'daemon' }));
}
