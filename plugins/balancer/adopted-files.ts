/** Files that an adopted configuration names. haproxy reads them only at a start or reload, so a renewed certificate needs a reload. */
import { readFile, readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { wordsOf } from './adopted.ts';
import { digest } from './labels.ts';

/** Keywords that a path follows, each with the setting against which a relative path is resolved. */
const keywords: ReadonlyMap<string, string> = new Map([
  ['crt', 'crt-base'],
  ['crt-list', 'crt-base'],
  ['key', 'key-base'],
  ['ca-file', 'ca-base'],
  ['ca-verify-file', 'ca-base'],
  ['crl-file', 'ca-base'],
  ['ssl-dh-param-file', ''],
  ['lua-load', ''],
  ['-f', ''],
]);
/** haproxy loads these from beside a certificate. */
const companions = ['', '.key', '.ocsp', '.issuer', '.rsa', '.ecdsa'];
const filesMax = 5_000;

/** Changes when a certificate, list, map or error page that the configuration names does. */
export async function namedFilesStamp(config: string): Promise<string> {
  const lines = config
    .split('\n')
    .map((line) => wordsOf(line).map((word) => word.replace(/^(["'])(.*)\1$/, '$2')));
  const absolute = (path: string, setting: string): readonly string[] => {
    const base = lines.findLast(([word]) => setting !== '' && word === setting)?.[1] ?? '';
    return path.startsWith('/') || base.startsWith('/') ? [resolve(base, path)] : [];
  };
  const paths = new Set<string>();
  for (const [keyword, named] of lines.flatMap(namedIn))
    for (const path of absolute(named, keywords.get(keyword) ?? '')) {
      paths.add(path);
      if (keyword !== 'crt' && keyword !== 'crt-list') continue;
      const inside = keyword === 'crt' ? await entriesOf(path) : await listedIn(path);
      const certificates = inside.flatMap((one) => absolute(one, 'crt-base'));
      for (const one of [path, ...certificates]) for (const end of companions) paths.add(one + end);
    }
  const stamps = await Promise.all([...paths].slice(0, filesMax).map(fileStamp));
  return digest(stamps.join('\n'));
}

/** Pairs of keyword and path. */
function namedIn(words: readonly string[]): readonly (readonly [string, string])[] {
  if (words[0] === 'errorfile') return [['errorfile', words[2] ?? '']];
  return words.flatMap((word, at) => {
    const map = /\bmap(?:_\w+)?\((\/[^,)]+)/.exec(word)?.[1];
    if (map !== undefined) return [['map', map] as const];
    return keywords.has(word) ? [[word, words[at + 1] ?? ''] as const] : [];
  });
}

async function entriesOf(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch((): string[] => []);
  return names.toSorted().map((name) => join(directory, name));
}

async function listedIn(list: string): Promise<readonly string[]> {
  const text = await readFile(list, 'utf8').catch(() => '');
  return text.split('\n').flatMap((line) => wordsOf(line)[0] || []);
}

/** Follows symbolic links, which certbot points at a new file with each renewal. Empty: there is no such file. */
export async function fileStamp(path: string): Promise<string> {
  const about = await stat(path).catch(() => null);
  return about === null ? '' : `${about.ino} ${about.size} ${about.mtimeMs}`;
}

/** The socket inside the chroot to which the configuration sends its log; null: it needs none. */
export function chrootedLogSocket(config: string): string | null {
  const lines = config.split('\n').map(wordsOf);
  const root = lines.findLast(([word]) => word === 'chroot')?.[1] ?? '';
  const isLogged = lines.some(([word, target]) => word === 'log' && target === '/dev/log');
  return isLogged && /^\/[\w./-]+$/.test(root) ? join(root, 'dev/log') : null;
}
