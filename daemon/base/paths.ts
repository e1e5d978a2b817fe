/** Resolves the daemon's state, runtime and socket paths. The CLI finds the socket by the same rules (`cli/socket.ts`). */
import { dirname, join } from 'node:path';

/** Written by the initrd of a diskless host. */
export const rootVolumeFile = '/run/trellis-volume/state.json';

export interface Paths {
  /** Directory for state that survives reboots. */
  readonly state: string;
  /** Directory for the socket and logins. Its contents do not survive a reboot. */
  readonly run: string;
  readonly socket: string;
}

export function resolvePaths(
  env: Readonly<Record<string, string | undefined>>,
  options: { readonly state: string | null; readonly isRoot: boolean; readonly home: string },
): Paths {
  const given = (name: string): string | null => env[name] || null;
  const stateHome = given('XDG_STATE_HOME') ?? join(options.home, '.local', 'state');
  const defaultState = options.isRoot ? '/var/lib/trellis' : join(stateHome, 'trellis');
  const state = options.state ?? given('TRELLIS_STATE') ?? defaultState;
  const xdgRun = given('XDG_RUNTIME_DIR');
  const userRun = xdgRun === null ? join(state, 'run') : join(xdgRun, 'trellis');
  const socket = given('TRELLIS_SOCKET');
  const run =
    given('TRELLIS_RUN') ??
    (socket !== null ? dirname(socket) : options.isRoot ? '/run/trellis' : userRun);
  return { state, run, socket: socket ?? join(run, 'trellis.sock') };
}

/** Socket of a daemon that runs as root. All members of the group `trellis` can use it. */
export const rootSocket = '/run/trellis/trellis.sock';
