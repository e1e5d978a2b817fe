/** Which paths of a host hold only applications' data, so that operators may use them. All other paths need an admin. */
import { isAtOrBelow } from '../files/names.ts';
import { reservedPathProblem } from '../storage-path.ts';

/** Besides the paths that no storage may have: root runs programs from these, or keeps keys and sockets there. */
const systemDirectories = ['/nix', '/opt', '/root', '/snap', '/tmp', '/var'];
/** Directories whose subdirectories hold data, but which also hold login files or the state of Trellis. */
const dataParents = /^\/(home\/[^/]+|srv\/trellis|var\/www)(?=\/|$)/;

/** Every user of a host can read these, and they hold no keys, sockets or devices. */
const publicPaths = [
  '/etc/ca-certificates',
  '/etc/group',
  '/etc/hostname',
  '/etc/hosts',
  '/etc/localtime',
  '/etc/machine-id',
  '/etc/os-release',
  '/etc/passwd',
  '/etc/pki/ca-trust',
  '/etc/resolv.conf',
  '/etc/ssl/certs',
  '/etc/timezone',
  '/lib/modules',
  '/usr/lib/modules',
  '/usr/lib/os-release',
  '/usr/share',
];

/** Without '.', '..' and doubled slashes; /var/run is /run on every host. */
export function normalizePath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return `/${parts.join('/')}`.replace(/^\/var\/run(?=\/|$)/, '/run');
}

/** False for directories that may be storage. */
export function isOfSystem(path: string): boolean {
  return reservedPathProblem(normalizePath(path)) !== null;
}

export function needsAdmin(given: string): boolean {
  const path = normalizePath(given);
  if (isOfSystem(path) || /\/(\.ssh|\.[^/]*trellis[^/]*)(\/|$)/.test(path)) return true;
  const parent = dataParents.exec(path)?.[0];
  if (parent !== undefined) return path === parent || path.startsWith(`${parent}/.`);
  return systemDirectories.some((directory) => isAtOrBelow(path, directory));
}

export function isPublicPath(path: string): boolean {
  return publicPaths.some((one) => isAtOrBelow(normalizePath(path), one));
}

/**
 * Whether symbolic links lead from a directory that containers may write to one that needs an admin. No container writes above the topmost
 * such directory, so links up to there are the administrator's own. `resolve` follows all links of a path.
 */
export async function escapesThroughLink(
  given: string,
  resolve: (path: string) => Promise<string>,
): Promise<boolean> {
  const parts = normalizePath(given).split('/');
  const prefixes = parts.map((_, at) => parts.slice(0, at + 1).join('/'));
  const top = prefixes.find((one) => !needsAdmin(one)) ?? prefixes.find((one) => !isOfSystem(one));
  if (top === undefined) return false;
  const real = await resolve(given);
  return needsAdmin(real) && !isAtOrBelow(real, await resolve(top));
}
