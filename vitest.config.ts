import { defineConfig } from 'vitest/config';

/**
 * Six projects: `unit` (what needs nothing but a process), `conformance` (single parts on a real kernel and engine), `model` (the
 * lease protocol, searched by Spin), `page` (the web page in a browser, before a simulated cluster), `e2e-quick` (the journeys of
 * `npm test` on real hosts, engines and packets) and `e2e` (all other real ones). All but the first two are listed only when a run
 * names them (`--project e2e` or a path such as test/e2e), so that a bare `vitest run` never starts hosts or browsers.
 *
 * Tests load through Node's own loader (`viteModuleRunner: false`): what Node refuses in production fails here too.
 */
const isNamed = (word: string): boolean => process.argv.some((argument) => argument.includes(word));

const native = { experimental: { viteModuleRunner: false } };

// Ends what hangs. How long something may take is what a test says itself: a machine may have other things to do.
const single = { ...native, testTimeout: 90_000, hookTimeout: 90_000 };

// Tabs of a browser compute all the time: with more of them than processors, each only takes longer.
const tabs = { ...single, maxConcurrency: 2 };

// One file at a time in each vitest process; test/run/main.ts starts a process per file.
const hosts = {
  ...native,
  fileParallelism: false,
  testTimeout: 120_000,
  hookTimeout: 180_000,
  setupFiles: ['test/testbed/use-build.ts'],
};

const e2e = [
  {
    test: {
      ...hosts,
      name: 'e2e-quick',
      include: ['test/e2e/quick/**/*.test.ts'],
      // All files in one process, one after the other: it keeps the cluster that they share.
      isolate: false,
      maxWorkers: 1,
      sequence: { groupOrder: 1 },
    },
  },
  {
    test: {
      ...hosts,
      name: 'e2e',
      include: ['test/e2e/**/*.test.ts'],
      exclude: ['test/e2e/quick/**'],
    },
  },
];

export default defineConfig({
  test: {
    // Per vitest process; test/run/schedule.ts runs several of those side by side.
    maxWorkers: 2,
    projects: [
      {
        test: {
          ...single,
          name: 'unit',
          include: ['test/{unit,property,sim}/**/*.test.ts'],
          // Files share their process: to load the sources for each took longer than the tests.
          isolate: false,
          setupFiles: ['test/unit/light-argon.ts'],
        },
      },
      { test: { ...single, name: 'conformance', include: ['test/conformance/**/*.test.ts'] } },
      ...(isNamed('model')
        ? [{ test: { ...native, name: 'model', include: ['test/model/**/*.test.ts'] } }]
        : []),
      ...(isNamed('page')
        ? [{ test: { ...tabs, name: 'page', include: ['test/page/**/*.test.ts'] } }]
        : []),
      ...(isNamed('e2e') ? e2e : []),
    ],
  },
});
