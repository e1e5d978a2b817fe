/**
 * Determines which host paths an operator may use: those in the directories that an admin has allowed, unless they
 * belong to the system.
 */
import { isAtOrBelow } from '../files/names.ts';
import { reservedPathProblem } from '../storage-path.ts';
import { projectsDir } from '../compose/project-name.ts';
import type { LeafReader, LeafValue } from '../document/leaves.ts';
import type { Grant, Rules } from './privilege.ts';
import { plainPath } from '../compose/paths.ts';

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

/** The disks of pools, the state of a host that was installed over the network, and the programs in a user's PATH. */
const protectedPaths = /^\/(srv\/disks|\.data|home\/[^/]+\/bin)(\/|$)/;

export const allowedPathsPointer = '/paths/allow';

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
  return plainPath(`/${path}`).replace(/^\/var\/run(?=\/|$)/, '/run');
}

/** Whether a path is reserved, so that it cannot be used as storage. */
export function isSystemPath(path: string): boolean {
  return reservedPathProblem(normalizePath(path)) !== null;
}

/** Whether a path belongs to the system, whatever an admin has allowed. */
export function needsAdmin(given: string): boolean {
  const path = normalizePath(given);
  if (isSystemPath(path) || /\/(\.ssh|\.[^/]*trellis[^/]*)(\/|$)/.test(path)) return true;
  const parent = dataParents.exec(path)?.[0];
  if (parent !== undefined) return path === parent || path.startsWith(`${parent}/.`);
  return systemDirectories.some((directory) => isAtOrBelow(path, directory));
}

export function readAllowedPaths(value: LeafValue | undefined): readonly string[] {
  return Array.isArray(value) ? value.filter((path) => typeof path === 'string') : [];
}

export function rulesIn(document: Pick<LeafReader, 'leaf'>): NonNullable<Rules> {
  return { allowedPaths: readAllowedPaths(document.leaf('settings', allowedPathsPointer)) };
}

function isProtected(path: string): boolean {
  return needsAdmin(path) || protectedPaths.test(normalizePath(path));
}

/** Whether an operator who is not an admin may use a path. The directories of projects are always allowed. */
export function isAllowedPath(path: string, allowed: readonly string[] = []): boolean {
  return (
    !isProtected(path) &&
    [projectsDir, ...allowed].some((directory) => isAtOrBelow(normalizePath(path), directory))
  );
}

/** Returns the privilege of using a data directory that no admin has allowed. */
export function unlistedPathGrants(item: string, rules: Rules, detail = ''): readonly Grant[] {
  if (rules === null || isAllowedPath(item, rules.allowedPaths)) return [];
  const what = isProtected(item)
    ? 'uses a protected path'
    : 'uses a path that no admin has allowed with `trellis env set paths.allow`';
  return [{ what, item, detail }];
}

export function isPublicPath(path: string): boolean {
  return publicPaths.some((one) => isAtOrBelow(normalizePath(path), one));
}

/**
 * Whether a path leads, through a symbolic link that a container could have created, to a location that only admins may
 * use. Links above the topmost container-writable directory were made by the administrator and are trusted. `resolve`
 * follows all links in a path. Without `allowed`, every data directory is a permitted target. With it, no link may leave
 * a project's directory, or enter that of another project than `project`.
 */
export async function escapesThroughLink(
  given: string,
  resolve: (path: string) => Promise<string>,
  allowed?: readonly string[],
  project?: string,
): Promise<boolean> {
  const parts = normalizePath(given).split('/');
  const prefixes = parts.map((_, at) => parts.slice(0, at + 1).join('/'));
  const open = allowed && prefixes.find((one) => isAllowedPath(one, allowed));
  const top =
    open ?? prefixes.find((one) => !needsAdmin(one)) ?? prefixes.find((one) => !isSystemPath(one));
  if (top === undefined) return false;
  const real = await resolve(given);
  const isIn = async (directory: string): Promise<boolean> =>
    isAtOrBelow(real, await resolve(directory));
  if (await isIn(top)) return false;
  if (allowed !== undefined && isAtOrBelow(top, projectsDir)) return true;
  if (allowed !== undefined && (await isIn(projectsDir)))
    return project === undefined || !(await isIn(`${projectsDir}/${project}`));
  return open === undefined ? isProtected(real) : !isAllowedPath(real, allowed);
}
