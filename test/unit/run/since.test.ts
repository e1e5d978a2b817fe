/** Tests the selection of the tests that are affected by a set of changed files. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { loadFeatures } from '../../run/features.ts';
import { testsSince } from '../../run/since.ts';
import { filesOf, root } from '../house/repository.ts';

const sources = new Map(
  Object.entries({
    'crdt/ids.ts': 'export const id = 1;',
    'daemon/net/dial.ts': "import { id } from '../../crdt/ids.ts';",
    'daemon/net/listen.ts': "import type { id } from '../../crdt/ids.ts';",
    'daemon/docs/net.md': 'See `daemon/net/dial.ts`.',
    'daemon/main.ts': "import './net/dial.ts';\nimport './net/listen.ts';",
    'plugins/names/host/rules.ts': "import '../../../daemon/system/tools.ts';",
    'daemon/system/tools.ts': '',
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
const table = [{ name: 'names', dirs: ['plugins/names'], phrases: ['name ls', 'aliases:'] }];
const since = (...changed: string[]): string[] =>
  testsSince(changed, sources, table).filter((file) => file !== 'test/unit/house/code.test.ts');

const journey = 'test/e2e/quick/tour.test.ts';
const e2e = ['test/e2e/names.test.ts', journey];

describe('a changed file selects', () => {
  test('tests that import it directly or indirectly, and tests that spawn it', () => {
    const fast = ['test/conformance/start.test.ts', 'test/unit/dial.test.ts'];
    expect(since('daemon/net/dial.ts')).toEqual([fast[0], journey, fast[1]]);
    expect(since('crdt/ids.ts')).toEqual([fast[0], journey, fast[1]]);
  });

  test('tests that read its folder', () => {
    expect(since('test/fixtures/old/a.json')).toEqual(['test/unit/golden.test.ts']);
  });

  test('the journeys, and the end-to-end tests that are named after its plugin', () => {
    expect(since('plugins/names/deep/down.ts')).toEqual(e2e);
    expect(since('Dockerfile')).toEqual([journey]);
  });

  test('the end-to-end tests of a plugin that imports it', () => {
    expect(since('daemon/system/tools.ts')).toEqual(e2e);
  });

  test.each([
    ["await run(['name', 'ls']);", true],
    ["await ask('name/ls');", true],
    ['const file = `aliases: {}`;', true],
    ["import type { Row } from '../../plugins/names/answers.ts';", true],
    ["import '../testbed/lookup.ts';", true],
    ['// As in `name ls`.', false],
    ["import '../testbed/cluster.ts';", false],
  ])('an end-to-end test with the code %s: %s', (code, isSelected) => {
    const other = 'test/e2e/other.test.ts';
    const helpers = ['cluster', 'lookup'].map(
      (name) => [`test/testbed/${name}.ts`, "run('name ls');"] as const,
    );
    const selected = testsSince(
      ['plugins/names/new.ts'],
      new Map([...helpers, [other, code]]),
      table,
    );
    expect(selected).toEqual(isSelected ? [other] : []);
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
    const reading = (name: string) => `import '../testbed/guide.ts'; readGuide('${name}');`;
    const tests = new Map([
      [guides, reading('first-cluster')],
      ['test/e2e/disaster.test.ts', reading('recover-from-a-disaster')],
    ]);
    expect(testsSince(changed, tests, table)).toEqual([guides]);
  });

  test('the tests that scan every file in any case', () => {
    expect(testsSince([], sources, table)).toEqual(['test/unit/house/code.test.ts']);
  });
});

describe('in this project, a change', async () => {
  const files = filesOf('{daemon,crdt,plugins,bootstrap,test}/**/*.{ts,mjs,sh,json}');
  const project = new Map(files.map((file) => [file, readFileSync(path.join(root, file), 'utf8')]));
  const features = await loadFeatures();
  const e2eCount = filesOf('test/e2e/**/*.test.ts').length;

  test('to a feature is recognized, because its folders exist', () => {
    const dirs = features.flatMap((feature) => feature.dirs);
    expect(dirs.filter((dir) => !files.some((file) => file.startsWith(`${dir}/`)))).toEqual([]);
  });

  test.each([
    ['daemon/lease/new.ts', 'database', 0.7],
    ['plugins/storage/host/new.ts', 'backup-restore', 0.5],
    ['plugins/block/new.ts', 'pools.guest', 0.25],
    ['plugins/names/host/rules.ts', 'names', 0.3],
    ['daemon/net/new.ts', 'quick/partition', 0.25],
  ])('to %s selects %s, and leaves out many other end-to-end tests', (file, name, shareMax) => {
    const selected = testsSince([file], project, features).filter((one) =>
      one.startsWith('test/e2e/'),
    );
    expect(selected).toContain(`test/e2e/${name}.test.ts`);
    expect(selected.length / e2eCount).toBeLessThan(shareMax);
  });
});
