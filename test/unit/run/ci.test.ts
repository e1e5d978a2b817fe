/** Tests `.ci/run`, with stub scripts in place of the commands that it runs. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { root } from '../house/repository.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-ci-'));
  mkdirSync(path.join(dir, 'clone/.ci'), { recursive: true });
  cpSync(path.join(root, '.ci/run'), path.join(dir, 'clone/.ci/run'));
});
afterEach(() => rmSync(dir, { recursive: true }));

function write(file: string, script: string): void {
  const at = path.join(dir, file);
  mkdirSync(path.dirname(at), { recursive: true });
  writeFileSync(at, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** Runs `.ci/run`. The arguments stand in for `npm run check`, `npm test` and `npm run test:ci`. */
function ci(
  check: string,
  tests: string,
  more = "echo '10 passed, 0 failed'",
): { lines: string[]; status: number | null } {
  write(
    'bin/npm',
    `case "$*" in 'run check') ${check} ;; test) ${tests} ;; 'run test:ci') ${more} ;; *) exit 99 ;; esac`,
  );
  const env = { PATH: `${path.join(dir, 'bin')}:/usr/bin:/bin` };
  const run = spawnSync(path.join(dir, 'clone/.ci/run'), [], { encoding: 'utf8', env });
  return { lines: run.stdout.trimEnd().split('\n'), status: run.status };
}

const good = "echo 'fast: 7 passed, 0 failed'; echo '7 passed, 0 failed'";

test('the last line counts all static checks as one test, and the comparison with the last release as another', () => {
  expect(ci('true', good)).toEqual({ lines: expect.anything(), status: 0 });
  expect(ci('true', good).lines.at(-1)).toBe('18 passed, 0 failed');
  write('shared/checks/released.sh', 'test "$1" = .');
  expect(ci('true', good).lines.at(-1)).toBe('19 passed, 0 failed');
});

test('says that it skips the comparison if the script is missing', () => {
  expect(ci('true', good).lines).toContain('skipped ../shared/checks/released.sh: not found');
});

test('compares with the releases while the tests run, and prints the result afterward', () => {
  const pipe = path.join(dir, 'pipe');
  spawnSync('mkfifo', [pipe]);
  write('shared/checks/released.sh', `echo '0 breaks'; timeout 20 cat ${pipe}`);
  const { lines } = ci('true', good, `timeout 20 sh -c ': >${pipe}' && echo '10 passed, 0 failed'`);
  expect(lines.slice(2, 4)).toEqual(['10 passed, 0 failed', '0 breaks']);
  expect(lines.at(-1)).toBe('19 passed, 0 failed');
});

test('fails if a test of the CI level fails', () => {
  const { lines, status } = ci('true', good, "echo '9 passed, 1 failed'; exit 1");
  expect([lines.at(-1), status]).toEqual(['17 passed, 1 failed', 1]);
});

test('runs all steps even if one fails', () => {
  write('shared/checks/released.sh', 'echo BREAK; exit 1');
  const { lines, status } = ci('exit 2', "echo '5 passed, 2 failed'; exit 1");
  expect(lines.slice(-3)).toEqual([
    '  npm run check ended with 2',
    '  ../shared/checks/released.sh ended with 1',
    '15 passed, 4 failed',
  ]);
  expect(status).toBe(1);
});

test.each([
  ['exits without a summary', 'echo oops; exit 3', '  npm test ended with 3 and named no failure'],
  ['prints nothing and exits with 0', 'true', '  npm test ended with 0 and named no failure'],
  [
    'reports no failures but exits with 1',
    `${good}; exit 1`,
    '  npm test ended with 1 and named no failure',
  ],
])('counts a test run that %s as a failure', (_, tests, reported) => {
  const { lines, status } = ci('true', tests);
  expect(lines).toContain(reported);
  expect(lines.at(-1)).toMatch(/^\d+ passed, 1 failed$/);
  expect(status).toBe(1);
});
