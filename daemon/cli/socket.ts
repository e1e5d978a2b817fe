/** Socket of a daemon that runs as root. All members of the group `trellis` can use it. */
export const rootSocket = '/run/trellis/trellis.sock';

/**
 * Returns the path of the local daemon's socket, using the same rules as the daemon. If the user runs no daemon of
 * their own, falls back to the socket of the root daemon, provided that `isOpen` reports it as accessible.
 */
export function socketPath(
  env: Readonly<Record<string, string | undefined>>,
  user: { readonly isRoot: boolean; readonly home: string },
  isOpen: (socket: string) => boolean = () => false,
): string {
  const socket = env['TRELLIS_SOCKET'];
  if (socket !== undefined && socket !== '') return socket;
  const own = `${runDir(env, user)}/trellis.sock`;
  const isChosen = (env['TRELLIS_RUN'] ?? '') !== '' || (env['TRELLIS_STATE'] ?? '') !== '';
  return !isChosen && own !== rootSocket && !isOpen(own) && isOpen(rootSocket) ? rootSocket : own;
}

function runDir(
  env: Readonly<Record<string, string | undefined>>,
  user: { readonly isRoot: boolean; readonly home: string },
): string {
  const run = env['TRELLIS_RUN'];
  if (run !== undefined && run !== '') return run;
  if (user.isRoot) return '/run/trellis';
  const xdgRun = env['XDG_RUNTIME_DIR'];
  if (xdgRun !== undefined && xdgRun !== '') return `${xdgRun}/trellis`;
  const state = env['TRELLIS_STATE'];
  if (state !== undefined && state !== '') return `${state}/run`;
  const xdgState = env['XDG_STATE_HOME'];
  const base = xdgState !== undefined && xdgState !== '' ? xdgState : `${user.home}/.local/state`;
  return `${base}/trellis/run`;
}
