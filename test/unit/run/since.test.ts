/** Tests the selection of the tests that are affected by a set of changed files. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { areas } from '../../run/areas.ts';
import { testsSince } from '../../run/since.ts';
import { filesOf, root } from '../house/repository.ts';

const sources = new Map(
  Object.entries({
    'crdt/ids.ts': 'export const id = 1;',
    'daemon/net/dial.ts': "import { id } from '../../crdt/ids.ts';",
    'daemon/net/listen.ts': "import type { id } from '../../crdt/ids.ts';",
    'daemon/docs/net.md': 'See `daemon/net/dial.ts`.',
    'daemon/main.ts': "import './net/dial.ts';\nimport './net/listen.ts';",
    'plugins/names/host/rules.ts': '',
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

describe('a changed file selects', () => {
  test('tests that import it directly or indirectly, and tests that spawn it', () => {
    const fast = ['test/conformance/start.test.ts', 'test/unit/dial.test.ts'];
    expect(since('daemon/net/dial.ts')).toEqual([fast[0], ...e2e, fast[1]]);
    expect(since('crdt/ids.ts')).toEqual([fast[0], ...e2e, fast[1]]);
  });

  test('tests that read its folder', () => {
    expect(since('test/fixtures/old/a.json')).toEqual(['test/unit/golden.test.ts']);
  });

  test('the end-to-end tests mapped to its folder, or all of them if the folder is not mapped', () => {
    expect(since('plugins/names/host/rules.ts')).toEqual(['test/e2e/names.test.ts']);
    expect(since('plugins/names/deep/down.ts')).toEqual(['test/e2e/names.test.ts']);
    expect(since('bootstrap/new.sh')).toEqual(['test/e2e/quick/tour.test.ts']);
    expect(since('plugins/new/first.ts')).toEqual(e2e);
    expect(since('Dockerfile')).toEqual(e2e);
  });

  test('the end-to-end tests that use it if it is part of the testbed', () => {
    expect(since('test/testbed/image.ts')).toEqual(['test/e2e/quick/tour.test.ts']);
    expect(since('test/testbed/cluster.ts')).toEqual(e2e);
    expect(since('test/e2e/names.test.ts')).toEqual(['test/e2e/names.test.ts']);
  });

  test('no tests if it is documentation, and all tests if they all depend on it', () => {
    expect(since('daemon/docs/net.md', 'SECURITY.md')).toEqual([]);
    expect(since('package-lock.json')).toHaveLength(6);
  });

  test('the README tour test if it is the README', () => {
    const tour = 'test/e2e/quick/readme-tour.test.ts';
    expect(testsSince(['README.md'], new Map([[tour, '']]), table)).toEqual([tour]);
  });

  test('the guides test when a guide changes', () => {
    const guides = 'test/e2e/guides.test.ts';
    const changed = ['daemon/docs/guides/first-cluster.md'];
    expect(testsSince(changed, new Map([[guides, '']]), table)).toEqual([guides]);
  });

  test('the tests that scan every file in any case', () => {
    expect(testsSince([], sources, table)).toEqual(['test/unit/house/code.test.ts']);
  });
});

test('all folders and end-to-end tests in the mapping exist', () => {
  const files = filesOf('test/e2e/**/*.test.ts');
  const named = Object.values(areas).flat();
  expect(named.filter((name) => !files.includes(`test/e2e/${name}.test.ts`))).toEqual([]);
  const dirs = Object.keys(areas).filter((dir) => filesOf(`${dir}/**/*`).length === 0);
  expect(dirs).toEqual([]);
});

test('a changed source file selects its own tests, and not all tests', () => {
  const files = filesOf('{daemon,crdt,plugins,bootstrap,test}/**/*.{ts,mjs,sh,json}');
  const project = new Map(files.map((file) => [file, readFileSync(path.join(root, file), 'utf8')]));
  const tests = testsSince(['plugins/names/host/rules.ts'], project, areas);
  expect(tests).toContain('test/unit/names.test.ts');
  expect(tests).toContain('test/e2e/names.test.ts');
  expect(tests.length).toBeLessThan(files.filter((file) => file.endsWith('.test.ts')).length / 4);
});
