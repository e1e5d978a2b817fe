/** A change is given, and the tests that it concerns come out. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { areas } from '../../run/areas.ts';
import { fullOnly } from '../../run/durations.ts';
import { jobsOf, selectTests, typedJob, type Mode } from '../../run/plan.ts';
import { testsSince } from '../../run/since.ts';
import { filesOf, root } from '../house/repository.ts';

const sources = new Map(
  Object.entries({
    'crdt/ids.ts': 'export const id = 1;',
    'daemon/net/dial.ts': "import { id } from '../../crdt/ids.ts';",
    'daemon/net/listen.ts': "import type { id } from '../../crdt/ids.ts';",
    'daemon/docs/net.md': 'See `daemon/net/dial.ts`.',
    'daemon/main.ts': "import './net/dial.ts';\nimport './net/listen.ts';",
    'plugins/names/rules.ts': '',
    'test/fixtures/old/a.json': '{}',
    'test/testbed/cluster.ts': "const program = 'daemon/main.ts';",
    'test/testbed/image.ts': '',
    'test/unit/dial.test.ts': "import '../../daemon/net/dial.ts';",
    'test/unit/listen.test.ts':
      "// Beside 'daemon/net/dial.ts'.\nimport '../../daemon/net/listen.ts';",
    'test/unit/golden.test.ts': "const dir = path.join(import.meta.dirname, '../fixtures/old');",
    'test/unit/house/code.test.ts': '',
    'test/conformance/start.test.ts': "spawn('node', ['daemon/main.ts']);",
    'test/e2e/names.test.ts': "import '../testbed/cluster.ts';",
    'test/e2e/quick/tour.test.ts':
      "import '../../testbed/cluster.ts';\nimport '../../testbed/image.ts';",
  }),
);
const table = { 'plugins/names': ['names'], 'daemon/docs': [], bootstrap: ['quick/tour'] };
const since = (...changed: string[]): string[] =>
  testsSince(changed, sources, table).filter((file) => file !== 'test/unit/house/code.test.ts');

const e2e = ['test/e2e/names.test.ts', 'test/e2e/quick/tour.test.ts'];

describe('a change concerns', () => {
  test('tests that import it, directly or by way of others, and tests that start it', () => {
    const fast = ['test/conformance/start.test.ts', 'test/unit/dial.test.ts'];
    expect(since('daemon/net/dial.ts')).toEqual([fast[0], ...e2e, fast[1]]);
    expect(since('crdt/ids.ts')).toEqual([fast[0], ...e2e, fast[1]]);
  });

  test('tests that read the folder that it is in', () => {
    expect(since('test/fixtures/old/a.json')).toEqual(['test/unit/golden.test.ts']);
  });

  test('the end-to-end tests of its folder, and all of them when the table has no such folder', () => {
    expect(since('plugins/names/rules.ts')).toEqual(['test/e2e/names.test.ts']);
    expect(since('plugins/names/deep/down.ts')).toEqual(['test/e2e/names.test.ts']);
    expect(since('bootstrap/new.sh')).toEqual(['test/e2e/quick/tour.test.ts']);
    expect(since('plugins/new/first.ts')).toEqual(e2e);
    expect(since('Dockerfile')).toEqual(e2e);
  });

  test('the end-to-end tests that use a changed part of the testbed', () => {
    expect(since('test/testbed/image.ts')).toEqual(['test/e2e/quick/tour.test.ts']);
    expect(since('test/testbed/cluster.ts')).toEqual(e2e);
    expect(since('test/e2e/names.test.ts')).toEqual(['test/e2e/names.test.ts']);
  });

  test('no test when it is a document, and every test when all of them depend on the file', () => {
    expect(since('daemon/docs/net.md', 'SECURITY.md')).toEqual([]);
    expect(since('package-lock.json')).toHaveLength(6);
  });

  test('the test of the tour when it is the README', () => {
    const tour = 'test/e2e/quick/readme-tour.test.ts';
    expect(testsSince(['README.md'], new Map([[tour, '']]), table)).toEqual([tour]);
  });

  test('always the tests that look at every file', () => {
    expect(testsSince([], sources, table)).toEqual(['test/unit/house/code.test.ts']);
  });
});

test('folders and end-to-end tests of the table exist', () => {
  const files = filesOf('test/e2e/**/*.test.ts');
  const named = Object.values(areas).flat();
  expect(named.filter((name) => !files.includes(`test/e2e/${name}.test.ts`))).toEqual([]);
  const dirs = Object.keys(areas).filter((dir) => filesOf(`${dir}/**/*`).length === 0);
  expect(dirs).toEqual([]);
});

test('a file of the daemon leads to its own tests, not to all', () => {
  const files = filesOf('{daemon,crdt,plugins,bootstrap,test}/**/*.{ts,mjs,sh,json}');
  const project = new Map(files.map((file) => [file, readFileSync(path.join(root, file), 'utf8')]));
  const tests = testsSince(['plugins/names/rules.ts'], project, areas);
  expect(tests).toContain('test/unit/names.test.ts');
  expect(tests).toContain('test/e2e/names.test.ts');
  expect(tests.length).toBeLessThan(files.filter((file) => file.endsWith('.test.ts')).length / 4);
});

describe('a run', () => {
  const tests = filesOf('test/**/*.test.ts');
  const projects = (mode: Mode, isFull: boolean): string[] =>
    [
      ...new Set(jobsOf(selectTests(mode, isFull, tests)).flatMap((job) => job.projects)),
    ].toSorted();

  test('has the quick journeys, and with --full all', () => {
    expect(projects('quick', false)).toEqual(['conformance', 'e2e-quick', 'unit']);
    expect(projects('e2e', false)).toEqual(['e2e-quick']);
    expect(projects('e2e', true)).toEqual(['e2e', 'e2e-quick']);
  });

  test('that is full has every file exactly once', () => {
    const jobs = jobsOf(selectTests('full', true, tests));
    expect(jobs.flatMap((job) => job.args).toSorted()).toEqual(tests);
  });

  test('that is quick leaves out the slow files', () => {
    expect(selectTests('quick', false, [...fullOnly, 'test/e2e/names.test.ts'])).toEqual([]);
  });

  test('has the file that was named, wherever it belongs', () => {
    const named = (mode: Mode, word: string) => typedJob(mode, [word]).projects;
    expect(named('quick', 'test/unit/names')).toEqual(['unit', 'conformance']);
    expect(named('quick', 'test/e2e/names')).toEqual(['e2e-quick', 'e2e']);
    expect(named('e2e', 'names')).toEqual(['e2e-quick', 'e2e']);
    expect(named('quick', 'test/page/views')).toContain('page');
  });

  test('keeps the files of the shared cluster in one job, and starts the longest job first', () => {
    const files = ['fence', 'quick/everyday', 'quick/partition', 'machines.guest'];
    const jobs = jobsOf(files.map((name) => `test/e2e/${name}.test.ts`));
    expect(jobs.map(({ name, args }) => [name, args.length])).toEqual([
      ['test/e2e/machines.guest.test.ts', 1],
      ['test/e2e/quick', 2],
      ['test/e2e/fence.test.ts', 1],
    ]);
  });
});
