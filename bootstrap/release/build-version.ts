/** Finds the commit that is being built, in a Git checkout or in a source archive. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { version } from '../../daemon/base/version.ts';

export interface Commit {
  /** The first seven digits of the commit's hash. */
  readonly id: string;
  /** The commit time, in seconds since the epoch. */
  readonly seconds: number;
}

const sourceDir = path.resolve(import.meta.dirname, '../..');

/** Returns the version that a build reports: the release and, if it is known, the commit. */
export function buildVersion(dir = sourceDir): string {
  const commit = sourceCommit(dir);
  return commit === null ? version : `${version}+${commit.id}`;
}

/** Returns null if `dir` is neither a checkout that Git can read nor the output of `git archive`. */
export function sourceCommit(dir = sourceDir): Commit | null {
  // Without the check for `.git`, Git would describe a repository that merely contains this directory.
  const line = existsSync(path.join(dir, '.git'))
    ? spawnSync('git', ['log', '-1', '--no-show-signature', '--format=%H %ct'], {
        cwd: dir,
        encoding: 'utf8',
      }).stdout
    : readFileSync(path.join(dir, 'bootstrap/release/commit.txt'), 'utf8');
  const [, id, seconds] = /^([\da-f]{7})[\da-f]+ (\d+)$/m.exec(line ?? '') ?? [];
  return id === undefined ? null : { id, seconds: Number(seconds) };
}
