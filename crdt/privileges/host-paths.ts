/**
 * Determines which host paths contain only application data, so that operators may use them. All other paths require an
 * admin.
 */
import { isAtOrBelow } from '../files/names.ts';
import { reservedPathProblem } from '../storage-path.ts';

/**
 * Host directories that only an admin may use, in addition to those that can never be used as storage. Root runs
 * programs from them or keeps keys and sockets there.
 */
const systemDirectories = ['/nix', '/opt', '/root', '/snap', '/tmp', '/var'];
/**
 * Directories, such as a user's home, whose subdirectories are ordinary application data. The directory itself and its
 * dotfiles require an admin, because they contain login files or Trellis state.
 */
const dataParents = /^\/(home\/[^/]+|srv\/trellis|var\/www)(?=\/|$)/;

/** Paths that every user on a host can read and that contain no keys, sockets or devices. */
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

/** Resolves '.', '..' and repeated slashes, and maps /var/run to /run, as on every host. */
export function normalizePath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return `/${parts.join('/')}`.replace(/^\/var\/run(?=\/|$)/, '/run');
}

/** Whether a path is reserved, so that it cannot be used as storage. */
export function isSystemPath(path: string): boolean {
  return reservedPathProblem(normalizePath(path)) !== null;
}

export function needsAdmin(given: string): boolean {
  const path = normalizePath(given);
  if (isSystemPath(path) || /\/(\.ssh|\.[^/]*trellis[^/]*)(\/|$)/.test(path)) return true;
  const parent = dataParents.exec(path)?.[0];
  if (parent !== undefined) return path === parent || path.startsWith(`${parent}/.`);
  return systemDirectories.some((directory) => isAtOrBelow(path, directory));
}

export function isPublicPath(path: string): boolean {
  return publicPaths.some((one) => isAtOrBelow(normalizePath(path), one));
}

/**
 * Whether a path leads, through a symbolic link that a container could have created, to a location that only admins may
 * use. Links above the topmost container-writable directory were made by the administrator and are trusted. `resolve`
 * follows all links in a path.
 */
export async function escapesThroughLink(
  given: string,
  resolve: (path: string) => Promise<string>,
): Promise<boolean> {
  const parts = normalizePath(given).split('/');
  const prefixes = parts.map((_, at) => parts.slice(0, at + 1).join('/'));
  const top =
    prefixes.find((one) => !needsAdmin(one)) ?? prefixes.find((one) => !isSystemPath(one));
  if (top === undefined) return false;
  const real = await resolve(given);
  return needsAdmin(real) && !isAtOrBelow(real, await resolve(top));
}
