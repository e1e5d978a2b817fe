/** Asks Git which files have changed in this clone, and reads the project's files to find the affected tests. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fail, root } from '../../bootstrap/setup.mjs';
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

function git(args: readonly string[]): string[] {
  return gitOrNull(args) ?? fail(`git ${args[0]} failed; --since needs Git and a Git clone`);
}

function gitOrNull(args: readonly string[]): string[] | null {
  const options = { cwd: root, encoding: 'utf8', maxBuffer: outputBytesMax } as const;
  const { status, stdout } = spawnSync('git', ['-c', 'core.quotePath=false', ...args], options);
  return status === 0 ? stdout.split('\n').filter((line) => line !== '') : null;
}
