/** Tests the stored results of test runs, in a real Git repository. */
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { contentId } from '../../run/changes.ts';
import type { Size } from '../../run/options.ts';
import type { Result } from '../../run/results.ts';
import { ResultStore } from '../../run/store.ts';

let dir: string;
const inClone = (...names: string[]): string => path.join(dir, 'clone', ...names);
const write = (name: string, text: string): void => writeFileSync(inClone(name), text);
const open = (size: Size = 'quick'): ResultStore =>
  new ResultStore(path.join(dir, 'results'), size, () => contentId(inClone()));
const resultOf = (file: string, ...failures: string[]): Result => ({
  files: [file],
  passed: 1,
  failures,
  ms: 7,
});
const files = ['a', 'b', 'c'];
const reused = (size?: Size): string[] =>
  open(size)
    .resume(files, false)
    .flatMap((result) => result.files);

function git(...args: string[]): void {
  const settings = ['user.name=Test', 'user.email=test@example.com', 'commit.gpgSign=false'];
  execFileSync('git', [...settings.flatMap((one) => ['-c', one]), ...args], {
    cwd: inClone(),
    stdio: 'pipe',
  });
}

beforeEach(() => {
  dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-results-'));
  mkdirSync(inClone());
  write('code', 'one');
  git('init');
  git('add', '.');
  git('commit', '-m', 'first');
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('a second run', () => {
  test('takes over only the files that passed last time at the same size', () => {
    open().add([resultOf('a'), resultOf('b'), resultOf('b', 'wrong')]);
    expect([reused(), reused('full')]).toEqual([['a'], []]);
  });

  test.each<[string, () => void]>([
    ['a commit', () => git('commit', '-am', 'second')],
    ['another edit', () => write('code', 'six')],
    ['a new file', () => write('more', '')],
    ['an edit of an untracked file', () => write('new', 'two')],
    ['a deletion', () => rmSync(inClone('code'))],
  ])('takes over only durations after %s', (_, change) => {
    write('code', 'two');
    write('new', 'one');
    open().add([resultOf('a')]);
    expect(reused()).toEqual(['a']);
    change();
    expect(reused()).toEqual([]);
    expect([...open().durations()]).toEqual([['a', 7]]);
  });

  test('takes over nothing that ended after the work tree had changed', () => {
    const store = open();
    write('code', 'two');
    store.add([resultOf('a')]);
    expect(reused()).toEqual([]);
    write('code', 'one');
    expect(reused()).toEqual([]);
  });

  test('starts over after a complete run, and can itself be continued', () => {
    open().add(files.map((file) => resultOf(file)));
    expect(reused()).toEqual([]);
    open().add([resultOf('b')]);
    expect(reused()).toEqual(['b']);
  });

  test('starts over with --fresh', () => {
    open().add([resultOf('a')]);
    expect(open().resume(files, true)).toEqual([]);
  });

  test('ignores a line that was cut off', () => {
    open().add([resultOf('a')]);
    const [name = ''] = readdirSync(path.join(dir, 'results'));
    appendFileSync(path.join(dir, 'results', name), '\n{"files":["b"');
    open().add([resultOf('c')]);
    expect(reused()).toEqual(['a', 'c']);
  });

  test('takes over nothing outside a Git clone', () => {
    rmSync(inClone('.git'), { recursive: true });
    open().add([resultOf('a')]);
    expect(reused()).toEqual([]);
  });
});
