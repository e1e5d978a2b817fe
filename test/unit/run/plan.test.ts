/** Tests which files a run selects, and how it groups and orders them. */
import { describe, expect, test } from 'vitest';
import { levelOf, matches, rules } from '../../run/levels.ts';
import { parseOptions, type Mode } from '../../run/options.ts';
import { jobsOf, selectTests, typedJob } from '../../run/plan.ts';
import { filesOf } from '../house/repository.ts';

const tests = filesOf('test/**/*.test.ts').toSorted();
const fileOf = (name: string): string => `test/${name}.test.ts`;
const select = (mode: Mode, ...words: string[]): string[] =>
  selectTests(parseOptions(mode, words), tests);

describe('the level of a file', () => {
  test.each([
    ['unit/new/thing', 'quick'],
    ['sim/thing', 'quick'],
    ['conformance/storage/thing', 'ci'],
    ['e2e/quick/thing', 'ci'],
    ['e2e/thing', 'full'],
    ['page/thing', 'full'],
    ['e2e/thing.ci', 'ci'],
    ['unit/new/thing.ci', 'ci'],
    ['conformance/storage/thing.full', 'full'],
  ])('%s is %s', (name, level) => {
    expect(levelOf(fileOf(name))).toBe(level);
  });

  test('comes from rules that name only existing files', () => {
    const expand = (pattern: string): string[] => {
      const [, before, names, after] = /^(.*)\{(.*)\}(.*)$/.exec(pattern) ?? [];
      return names?.split(',').map((name) => `${before}${name}${after}`) ?? [pattern];
    };
    const patterns = rules.flatMap(([, some]) => some).filter((one) => !one.startsWith('**'));
    const isUnused = (pattern: string): boolean => !tests.some((file) => matches(file, pattern));
    expect(patterns.flatMap(expand).filter(isUnused)).toEqual([]);
  });
});

describe('a run', () => {
  test('of `npm test` has one end-to-end file, which the CI level does not repeat', () => {
    const quick = select('quick');
    expect(quick.filter((file) => file.startsWith('test/e2e/'))).toHaveLength(1);
    expect(select('ci').filter((file) => quick.includes(file))).toEqual([]);
  });

  test('of the CI level guards data, exclusivity, privileges and released behavior', () => {
    const names = [
      'conformance/storage/hazards',
      'conformance/docker/exclusive',
      'sim/replay',
      'unit/secrets/vault',
      'unit/node/approval',
      'property/dry-run',
      'e2e/quick/host-dies',
      'e2e/privileges',
      'e2e/releases',
      'page/first-service',
    ];
    expect(select('ci')).toEqual(expect.arrayContaining(names.map(fileOf)));
  });

  test('of `npm run e2e` has the quick end-to-end tests, and all of them with --full', () => {
    expect(select('e2e')).toEqual(filesOf('test/e2e/quick/*.test.ts').toSorted());
    expect(select('e2e', '--full')).toEqual(filesOf('test/e2e/**/*.test.ts').toSorted());
  });

  test('of everything has each file in exactly one job of one shard', () => {
    const shards = ['1/3', '2/3', '3/3'].map((shard) => select('full', '--shard', shard));
    const jobs = shards.flatMap((files) => jobsOf(files, new Map()));
    expect(jobs.flatMap((job) => job.args).toSorted()).toEqual(tests);
    for (const files of shards) expect(Math.abs(files.length - tests.length / 3)).toBeLessThan(1);
  });

  test('includes a named file, whichever project it belongs to', () => {
    const named = (mode: Mode, word: string) => typedJob(mode, [word]).projects;
    expect(named('quick', 'test/unit/names')).toEqual(['unit', 'conformance']);
    expect(named('quick', 'test/e2e/names')).toEqual(['e2e-quick', 'e2e']);
    expect(named('e2e', 'names')).toEqual(['e2e-quick', 'e2e']);
    expect(named('quick', 'test/page/views')).toContain('page');
  });
});

describe('jobs', () => {
  const files = ['unit/a', 'unit/b', 'e2e/quick/a', 'e2e/quick/b', 'conformance/a', 'e2e/a'].map(
    fileOf,
  );
  const order = (storedMs: Record<string, number>): string[] =>
    jobsOf(files, new Map(Object.entries(storedMs))).map(({ name }) => name);

  test('start with the slowest kind of test if no durations are stored', () => {
    expect(order({})).toEqual([
      'test/e2e/a.test.ts',
      'test/e2e/quick/a.test.ts and 1 more',
      'test/conformance/a.test.ts',
      'test/unit/a.test.ts and 1 more',
    ]);
  });

  test('follow the stored durations', () => {
    const names = order({ 'test/e2e/a.test.ts': 100, 'test/conformance/a.test.ts': 900_000 });
    expect([names.at(0), names.at(-2)]).toEqual([
      'test/conformance/a.test.ts',
      'test/e2e/a.test.ts',
    ]);
  });

  test('that only compute come last, however long they take', () => {
    expect(order({ 'test/unit/b.test.ts': 900_000 }).at(-1)).toBe('test/unit/a.test.ts and 1 more');
  });
});

describe('the command line', () => {
  test('separates the options of the runner from those of Vitest', () => {
    expect(parseOptions('e2e', ['names', '--soak', '-t', 'x'])).toMatchObject({
      size: 'soak',
      args: ['names', '-t', 'x'],
    });
    expect(parseOptions('full', ['--shard=2/4', '--fresh', '--since', 'main'])).toMatchObject({
      size: 'full',
      shard: { index: 2, count: 4 },
      since: 'main',
      isFresh: true,
      args: [],
    });
  });

  test.each(['--shard', '--shard 0/2', '--shard 3/2', '--shard 2', '--since', '--shard 1/2 names'])(
    'rejects %s',
    (line) => {
      expect(() => parseOptions('full', line.split(' '))).toThrow(line.split(' ')[0]);
    },
  );
});
