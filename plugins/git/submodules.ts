/** Decides where the submodules of a commit come from. `git submodule` never runs, so `.gitmodules` is only data. */

export interface TreeEntry {
  readonly mode: string;
  readonly id: string;
  readonly bytes: number;
  readonly path: string;
}

type Submodule =
  | { readonly path: string; readonly url: string; readonly commit: string }
  | { readonly path: string; readonly problem: string };

const charsMax = 2_000;
export const submoduleMode = '160000';
export const outsideTree = 'has a path that leaves the repository or goes through a symbolic link';

/** `config` is the output of `git config -z --list` for `.gitmodules`. As in Git, `update = none` leaves a submodule out. */
export function submodulesOf(
  parentUrl: string,
  config: string,
  entries: readonly TreeEntry[],
): readonly Submodule[] {
  const sections = new Map<string, Readonly<Record<string, string>>>();
  for (const line of config.split('\0').map((text) => text.slice(0, charsMax))) {
    const [, name, key = '', value = ''] = /^submodule\.(.*)\.(\w+)\n([^]*)$/.exec(line) ?? [];
    if (name !== undefined && ['path', 'url', 'update'].includes(key))
      sections.set(name, { ...sections.get(name), [key]: value });
  }
  const declared = new Map(sections.values().map((one) => [one['path'] ?? '', one]));
  const used = entries.filter(({ mode }) => mode === submoduleMode);
  const links = new Set(entries.flatMap(({ mode, path }) => (mode === '120000' ? path : [])));
  const isOutside = (path: string): boolean =>
    path.length > charsMax ||
    /^\/|(^|\/)\.(\.|git)(\/|$)/i.test(path) ||
    [...path.matchAll(/\/|$/g)].some(({ index }) => links.has(path.slice(0, index)));
  const outside = [...declared.keys(), ...used.map(({ path }) => path)].find(isOutside);
  if (outside !== undefined) return [{ path: outside, problem: outsideTree }];
  return used.flatMap(({ path, id: commit }): Submodule | [] => {
    const { url: given, update = '' } = declared.get(path) ?? {};
    if (given === undefined) return { path, problem: 'has no URL in .gitmodules' };
    if (update.startsWith('!'))
      return { path, problem: 'has a command as its `update` setting in .gitmodules' };
    if (update === 'none') return [];
    const url = urlOnSameServer(parentUrl, given);
    if (url !== null) return { path, url, commit };
    const shown = given.replace(/\/\/[^/]*:[^/]*@/, '//').slice(0, 200);
    return {
      path,
      problem: `has the URL ${shown}, which is not a repository on the same server and protocol as ${parentUrl}`,
    };
  });
}

/** The result always starts with the parent's own text for the server, so a repository chooses only the path. */
function urlOnSameServer(parentUrl: string, given: string): string | null {
  const [parent, isRelative] = [splitUrl(parentUrl), /^\.\.?\//.test(given)];
  const own = isRelative ? parent && { ...parent, path: given } : splitUrl(given);
  if (parent === null || own?.server !== parent.server) return null;
  // Git decodes an SSH URL before it looks for the host in it.
  if (!(parent.isHttp ? /^[\w.~/+@%-]+$/ : /^[\w.~/+@-]+$/).test(own.path)) return null;
  const segments = isRelative ? parent.path.split('/').filter(Boolean) : [];
  for (const segment of own.path.split('/'))
    if (segment === '..') {
      if (segments.pop() === undefined) return null;
    } else if (segment !== '' && segment !== '.') segments.push(segment);
  const path = segments.join('/');
  if (path === '' || path.startsWith('-')) return null;
  if (parent.isHttp) return `${parent.server}/${path}`;
  const { login, port } = parent;
  return own.isAbsolute ? `ssh://${login}${port}/${path}` : `${login}:${path}`;
}

function splitUrl(url: string) {
  const isHttp = /^https?:\/\//.test(url);
  const [, login, port = '', path = ''] =
    /^(?:https?|ssh):\/\/([^/]+?)(:\d+)?(\/.*)$/.exec(url) ??
    /^([^/:]+)():(?!\/\/)(.*)$/.exec(url) ??
    [];
  const server = isHttp
    ? URL.parse(url)?.origin
    : `${login?.replace(/[^@]*$/, (host) => host.toLowerCase())}${port || ':22'}`;
  if (login === undefined || server === undefined) return null;
  return { server, isHttp, login, port, path, isAbsolute: path.startsWith('/') };
}
