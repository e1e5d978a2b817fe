/** Validates storage paths. Their contents are replicated, mounted and deleted, so a wrong path can do serious damage. */
import { isAtOrBelow } from './files/names.ts';

const charsMax = 512;
/** System and daemon directories. Storage cannot be at or below any of them. */
const reserved = [
  '/bin',
  '/boot',
  '/dev',
  '/etc',
  '/lib',
  '/lib32',
  '/lib64',
  '/libx32',
  '/proc',
  '/run',
  '/sbin',
  '/sys',
  '/usr',
  '/var/lib/containerd',
  '/var/lib/docker',
  '/var/lib/trellis',
  '/var/run',
];
/** Directories shared with other software. Storage can use a subdirectory, but not the directory itself. */
const shared = [
  '/',
  '/home',
  '/media',
  '/mnt',
  '/opt',
  '/root',
  '/srv',
  '/tmp',
  '/var',
  '/var/cache',
  '/var/lib',
  '/var/log',
  '/var/spool',
];

/**
 * Validates a storage path. Returns an error such as 'must be an absolute path', or null if it is valid. `more` lists
 * additional reserved directories.
 */
export function storagePathProblem(path: string, more: readonly string[] = []): string | null {
  if (!path.startsWith('/')) return 'must be an absolute path, such as /srv/db';
  if (path.length > charsMax) return `is longer than ${charsMax} characters`;
  if (path !== '/' && !/^(\/[A-Za-z0-9._@+-]+)+$/.test(path))
    return 'must consist of letters, digits and . _ @ + -, separated by single slashes';
  if (path.split('/').some((part) => part === '..' || part === '.'))
    return 'must not contain . or .. components';
  if (path.split('/').some((part) => /^\..+\.trellis$/.test(part)))
    return 'must not contain a component like .NAME.trellis: such names are reserved for replicas';
  return reservedPathProblem(path, more);
}

/**
 * Checks a path only against the reserved and shared directories. Use it for existing host paths, which may contain
 * unusual characters.
 */
export function reservedPathProblem(path: string, more: readonly string[] = []): string | null {
  if (shared.includes(path))
    return `is shared with other software: use a dedicated subdirectory of ${path}`;
  const holder = [...reserved, ...more].find((one) => isAtOrBelow(path, one));
  if (holder !== undefined) return `is in ${holder}, which belongs to the system or to Trellis`;
  const held = [...reserved, ...more].find((one) => isAtOrBelow(one, path));
  return held === undefined ? null : `contains ${held}, which belongs to the system or to Trellis`;
}

export function pathsOverlap(a: string, b: string): boolean {
  return isAtOrBelow(a, b) || isAtOrBelow(b, a);
}

/** Returns a storage's name if other hosts may have replicas of it, or else undefined. */
export function replicatedName({
  name,
  driver,
  hosts = [],
}: {
  readonly name: string;
  readonly driver: string;
  readonly hosts?: readonly unknown[];
}): string | undefined {
  return driver === 'sync' && hosts.length > 1 ? name : undefined;
}

/**
 * Returns the error for a storage directory that was in use and has disappeared. The caller puts the path in front of
 * it. `copied` is the storage's name if other hosts may have replicas.
 */
export function missingDirectoryMessage(path: string, copied?: string): string {
  return `is gone: ${missingDirectoryAdvice(path, copied)}`;
}

export function missingDirectoryAdvice(path: string, copied?: string): string {
  const others = `restore it, or start empty with \`mkdir ${path}\``;
  if (copied === undefined) return others;
  // Only the first 120 characters of this message are sent to other hosts, so the suggestion that preserves the data
  // comes first.
  return `\`trellis lease switch ${copied}\` continues with the newest replica; or ${others}`;
}
