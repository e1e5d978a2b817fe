/** Packs the context of an untrusted build. Given a directory, Docker would run git in it, and obey what git finds there. */
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import tar, { type Header } from 'tar-stream';
import type { ImageBuild } from '../../../crdt/compose/image-build.ts';
import { invalid, reasonOf } from '../../base/errors.ts';
import { dockerfilePath } from './confinement.ts';

type Entry = Partial<Header> & Pick<Header, 'name'>;

export interface PackedContext {
  /** The name of the Dockerfile in the archive. */
  readonly dockerfile: string;
  readonly archive: Readable;
}

/** The build must have passed `confineBuild`. Links are packed, and not followed. Throws INVALID. */
export function packContext(build: ImageBuild, directory: string): PackedContext {
  try {
    return startPacking(build, directory);
  } catch (error) {
    throw invalid(
      `cannot read the build context of ${build.service}: ${reasonOf(error)}; check .dockerignore, and that all names are UTF-8`,
    );
  }
}

function startPacking(build: ImageBuild, directory: string): PackedContext {
  const root = path.resolve(directory, build.context);
  const file = build.inline === undefined ? dockerfilePath(build, directory) : null;
  const ignoreFile = [...(file === null ? [] : [file]), `${root}/`]
    .map((name) => `${name}.dockerignore`)
    .find((name) => existsSync(name));
  const rules = ignoreRules(ignoreFile === undefined ? '' : readFileSync(ignoreFile, 'utf8'));
  // Docker recognizes an archive by its first bytes, so the repository must not choose the first name.
  const entries: Entry[] = [{ name: './', type: 'directory' }, ...entriesOf(root, '', rules)];
  const own = entries.find(({ name, type }) => type === 'file' && path.join(root, name) === file);
  const text = file === null ? build.inline! : readFileSync(file);
  const dockerfile =
    own?.name ?? `.dockerfile.${createHash('sha256').update(text).digest('hex').slice(0, 20)}`;
  const pack = tar.pack();
  const add = (header: Entry, content: string | Buffer): Promise<void> =>
    new Promise((resolve, reject) => {
      pack.entry(header, content, (error) => (error ? reject(error) : resolve()));
    });
  const fill = async (): Promise<void> => {
    for (const one of entries)
      await add(one, one.type === 'file' ? readFileSync(path.join(root, one.name)) : '');
    if (own === undefined) await add({ name: dockerfile, mode: 0o600 }, text);
    pack.finalize();
  };
  fill().catch((error: Error) => pack.destroy(error));
  return { dockerfile, archive: Readable.from(pack) };
}

function* entriesOf(root: string, parent: string, rules: readonly Rule[]): Generator<Entry> {
  for (const base of readdirSync(path.join(root, parent)).toSorted()) {
    const name = path.posix.join(parent, base);
    const at = path.join(root, name);
    const isKept = rules.findLast(({ pattern }) => pattern.test(name))?.isException ?? true;
    if (!isKept && !rules.some(({ isException }) => isException)) continue;
    const stats = lstatSync(at);
    const header = { name, mode: stats.mode & 0o777, mtime: stats.mtime };
    if (isKept && stats.isFile()) yield { ...header, type: 'file' };
    if (isKept && stats.isSymbolicLink())
      yield { ...header, type: 'symlink', linkname: readlinkSync(at) };
    if (!stats.isDirectory()) continue;
    const inner = [...entriesOf(root, name, rules)];
    if (isKept || inner.length > 0) yield { ...header, type: 'directory' };
    yield* inner;
  }
}

interface Rule {
  /** Matches a path and everything below it. */
  readonly pattern: RegExp;
  readonly isException: boolean;
}

const wildcards: Readonly<Record<string, string>> = {
  '**/': '(?:.*/)?',
  '**': '.*',
  '*': '[^/]*',
  '?': '[^/]',
};

/** Parses a `.dockerignore` file, in which the last matching line decides. */
function ignoreRules(text: string): readonly Rule[] {
  return text.split('\n').flatMap((line) => {
    const isException = line.trim().startsWith('!');
    const glob = line.trim().slice(Number(isException)).trim();
    if (glob === '' || line.startsWith('#')) return [];
    const source = path.posix
      .normalize(glob)
      .replaceAll(/^\/|\/$/g, '')
      .replaceAll(
        /\*\*\/?|\[[^[\]]+\]|\\?\W|\\\w/g,
        (token) => wildcards[token] ?? (/^\[./.test(token) ? token : RegExp.escape(token.at(-1)!)),
      );
    return { pattern: new RegExp(`^${source}(?:/|$)`), isException };
  });
}
