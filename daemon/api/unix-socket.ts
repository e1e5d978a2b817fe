/**
 * Opens the API's unix socket. Node cannot read peer credentials, so file permissions are the only authorization: mode
 * 660, with group `trellis` if it exists. The socket is created under a restrictive umask so that it never has wider
 * permissions.
 */
import { once } from 'node:events';
import { chmodSync, chownSync, lstatSync, mkdirSync, unlinkSync } from 'node:fs';
import type { Server } from 'node:http';
import { dirname } from 'node:path';
import { ClusterError, reasonOf } from '../base/errors.ts';
import { readIfExists } from '../store/durable.ts';
import { isCode } from '../base/system-calls.ts';
import { tryConnect } from '../system/try-connect.ts';
import { rootSocket } from '../base/paths.ts';

const probeTimeoutMs = 1_000;
const group = 'trellis';

/**
 * Listens on the socket path. Rejects with SOCKET_IN_USE if another daemon is listening there or the path cannot be
 * used.
 */
export async function listenOnSocket(server: Server, path: string): Promise<void> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  // The service manager or Trellis's guard process may have created this directory with permissions that keep the
  // `trellis` group from reaching the socket. Opening it up is safe, because the other files in it are readable only by
  // root.
  if (path === rootSocket && process.getuid?.() === 0) chmodSync(dirname(path), 0o711);
  await removeStale(path);
  const listening = once(server, 'listening');
  // `listen` creates the socket file synchronously, so the temporary umask affects nothing else in the process.
  const umask = process.umask(0o117);
  try {
    server.listen(path);
  } finally {
    process.umask(umask);
  }
  await listening.catch((error: unknown) => {
    throw new ClusterError('SOCKET_IN_USE', { socket: path, reason: reasonOf(error) }, error);
  });
  giveToGroup(path);
}

async function removeStale(path: string): Promise<void> {
  const inUse = (reason: string): ClusterError =>
    new ClusterError('SOCKET_IN_USE', { socket: path, reason });
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (!stats.isSocket()) throw inUse('the path exists and is not a socket');
  if (await isListening(path)) throw inUse('another daemon is listening on it');
  unlinkSync(path);
}

/**
 * Whether a daemon is listening on the socket. If connecting times out after a second, the daemon is assumed to be
 * stuck but still listening.
 */
async function isListening(path: string): Promise<boolean> {
  return !isCode(await tryConnect({ path }, probeTimeoutMs), 'ECONNREFUSED', 'ENOENT');
}

function giveToGroup(path: string): void {
  const groups = readIfExists('/etc/group')?.toString() ?? '';
  const id = new RegExp(`^${group}:[^:]*:(\\d+):`, 'm').exec(groups)?.[1];
  if (id !== undefined && process.getuid?.() === 0) chownSync(path, 0, Number(id));
}
