import { resolvePaths, rootSocket } from '../base/paths.ts';

/**
 * Returns the path of the local daemon's socket, using the same rules as the daemon. If the user runs no daemon of
 * their own, falls back to the socket of the root daemon, provided that `isOpen` reports it as accessible.
 */
export function socketPath(
  env: Readonly<Record<string, string | undefined>>,
  user: { readonly isRoot: boolean; readonly home: string },
  isOpen: (socket: string) => boolean = () => false,
): string {
  if (env['TRELLIS_SOCKET']) return env['TRELLIS_SOCKET'];
  const own = resolvePaths(env, { ...user, state: null }).socket;
  const isChosen = (env['TRELLIS_RUN'] ?? '') !== '' || (env['TRELLIS_STATE'] ?? '') !== '';
  return !isChosen && own !== rootSocket && !isOpen(own) && isOpen(rootSocket) ? rootSocket : own;
}
