/** Asks Git what this clone contains, and which of its files have changed. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { fail, root } from '../../bootstrap/checkout/setup.mjs';
import type { Sources } from './since.ts';

/** Larger than any file listing of this project. */
const outputBytesMax = 64 * 2 ** 20;

/**
 * Returns the files that have changed since this branch diverged from `revision`, including uncommitted and deleted
 * ones.
 */
export function changedSince(revision: string): string[] {
  const base = gitOrNull(['merge-base', revision, 'HEAD'])?.[0];
  if (base === undefined)
    fail(`--since ${revision}: unknown revision, or no common history with HEAD`);
  const changed = git(['diff', '--name-only', '--no-renames', base, '--']);
  return [...changed, ...git(['ls-files', '--others', '--exclude-standard'])];
}

export function readSources(): Sources {
  const files = git(['ls-files', '--cached', '--others', '--exclude-standard']);
  const there = files.map((file) => [file, path.join(root, file)] as const);
  return new Map(
    there.filter(([, at]) => existsSync(at)).map(([file, at]) => [file, readFileSync(at, 'utf8')]),
  );
}

/**
 * Names the content of the work tree: the commit, followed by a hash of any uncommitted changes. Returns null outside a
 * Git clone.
 */
export function contentId(dir: string = root): string | null {
  const commit = gitOrNull(['rev-parse', 'HEAD'], dir)?.[0];
  const changed = gitOrNull(['diff', '--name-only', '--no-renames', 'HEAD', '--'], dir);
  const added = gitOrNull(['ls-files', '--others', '--exclude-standard'], dir);
  if (commit === undefined || changed === null || added === null) return null;
  if (changed.length + added.length === 0) return commit;
  const hash = createHash('sha256');
  for (const file of [...changed, ...added].toSorted()) {
    const stats = statSync(path.join(dir, file), { throwIfNoEntry: false });
    hash.update(`${file}\0${stats?.mode}\0${stats?.size}\0`);
    if (stats?.isFile() === true) hash.update(readFileSync(path.join(dir, file)));
  }
  return `${commit}+${hash.digest('hex').slice(0, 16)}`;
}

function git(args: readonly string[]): string[] {
  return gitOrNull(args) ?? fail(`git ${args[0]} failed; --since needs Git and a Git clone`);
}

function gitOrNull(args: readonly string[], cwd: string = root): string[] | null {
  const options = { cwd, encoding: 'utf8', maxBuffer: outputBytesMax } as const;
  const { status, stdout } = spawnSync('git', ['-c', 'core.quotePath=false', ...args], options);
  return status === 0 ? stdout.split('\n').filter((line) => line !== '') : null;
}
