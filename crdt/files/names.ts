/**
 * Validates the names and paths of configuration values and files with strict patterns, so that they never need
 * escaping. The caller puts the field name in front of each error.
 */

const valueNameCharsMax = 128;
const pathCharsMax = 512;
const partCharsMax = 200;

export function valueNameError(name: string): string | null {
  const isName = /^[A-Za-z][\w-]*(\.[A-Za-z][\w-]*)*$/.test(name);
  return isName && name.length <= valueNameCharsMax
    ? null
    : `must be dot-separated names of letters, digits, _ and -, each starting with a letter, as in shop.currency; at most ${valueNameCharsMax} characters`;
}

export function fileNameError(name: string): string | null {
  return /^[A-Za-z0-9][\w.-]{0,62}$/.test(name)
    ? null
    : 'must be 1 to 63 letters, digits, dots, underscores and dashes, and start with a letter or digit';
}

function pathError(path: string, taken: readonly string[]): string | null {
  if (!path.startsWith('/')) return 'must be an absolute path, such as /etc/shop.ini';
  const parts = path.split('/').slice(1);
  if (path.length > pathCharsMax || parts.some((part) => part.length > partCharsMax))
    return `is longer than ${pathCharsMax} characters, or has a component longer than ${partCharsMax}`;
  if (!parts.every((part) => /^[\w.@+-]+$/.test(part)))
    return 'must consist of letters, digits and . _ @ + -, separated by single slashes';
  if (parts.some((part) => part === '.' || part === '..'))
    return 'must not contain . or .. components';
  const other = taken.find((one) => isAtOrBelow(path, one) || isAtOrBelow(one, path));
  return other === undefined
    ? null
    : `conflicts with ${other}, which belongs to the system or to Trellis`;
}

export function isAtOrBelow(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}

const ofKernel = ['/dev', '/proc', '/sys'];

export function mountError(mount: string): string | null {
  const path = mount.length > 1 ? mount.replace(/\/$/, '') : mount;
  return pathError(path, [...ofKernel, '/etc/hosts', '/run/trellis']);
}

export function hostPathError(path: string): string | null {
  const ours = ['/run/trellis', '/var/lib/containerd', '/var/lib/docker', '/var/lib/trellis'];
  return pathError(path, [...ofKernel, ...ours]);
}

/**
 * Finds pairs of value names in which one is a dotted prefix of the other, such as `shop` and `shop.currency`. A
 * template could only refer to one of them.
 */
export function nameClashes(names: Iterable<string>): readonly (readonly [string, string])[] {
  const all = new Set(names);
  return [...all].flatMap((name) => {
    const parts = name.split('.');
    const groups = parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('.'));
    return groups.filter((group) => all.has(group)).map((group) => [group, name] as const);
  });
}
