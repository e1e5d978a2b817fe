/** Path helpers for Compose files. A normalized relative path is '.' or starts with './' or '../'. */

/**
 * Resolves a path against a base directory: './data' in './sub' becomes './sub/data'. Paths that start with '/' or '~'
 * are unchanged.
 */
export function joined(base: string, path: string): string {
  return /^[/~]/.test(path) ? path : plainPath(`${base === '' ? '.' : base}/${path}`);
}

/** Returns the directory of a path: './sub' for 'sub/a.yaml', and '' for 'a.yaml'. */
export function directoryOf(path: string): string {
  const end = path.lastIndexOf('/');
  const directory = end < 0 ? '.' : plainPath(path.slice(0, end) || '/');
  return directory === '.' ? '' : directory;
}

/** Normalizes a path: 'a/../b/' becomes './b'. */
export function plainPath(path: string): string {
  const isAbsolute = path.startsWith('/');
  const names: string[] = [];
  for (const name of path.split('/')) {
    if (name === '' || name === '.') continue;
    if (name !== '..' || (names.at(-1) ?? '..') === '..') names.push(name);
    else names.pop();
  }
  if (isAbsolute) return `/${names.filter((name) => name !== '..').join('/')}`;
  if (names.length === 0) return '.';
  return names[0] === '..' ? names.join('/') : `./${names.join('/')}`;
}

/** Returns the relative path from the absolute directory `from` to the absolute path `to`. */
export function relativePath(from: string, to: string): string {
  const [start, end] = [from, to].map((path) => plainPath(path).split('/').filter(Boolean));
  const same = (start ?? []).findIndex((name, at) => name !== end?.[at]);
  const shared = same < 0 ? (start ?? []).length : same;
  const up = (start ?? []).slice(shared).map(() => '..');
  return plainPath([...up, ...(end ?? []).slice(shared)].join('/'));
}

export function shownPath(path: string): string {
  return path.replace(/^\.\/(?=.)/, '');
}
