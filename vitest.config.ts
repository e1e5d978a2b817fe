import { defineConfig } from 'vitest/config';

/**
 * Defines six test projects:
 * - `unit`: tests that need only a process
 * - `conformance`: individual components on a real kernel and container engine
 * - `model`: the lease protocol, model-checked with Spin
 * - `page`: the web UI in a browser, against a simulated cluster
 * - `e2e-quick`: the short end-to-end scenarios, on real hosts, engines and networks
 * - `e2e`: all other end-to-end tests
 *
 * All but the first two are included only when a run names them (`--project e2e`, or a path such as test/e2e), so that
 * a plain `vitest run` never starts hosts or browsers.
 *
 * Tests are loaded by Node's own loader (`viteModuleRunner: false`), so code that Node rejects in production fails here
 * too.
 */
const isNamed = (word: string): boolean => process.argv.some((argument) => argument.includes(word));

// No test mocks a module, so Vitest need not rewrite the files that it loads.
const native = { experimental: { viteModuleRunner: false, nodeLoader: false } };

// These timeouts only guard against hangs, because the machine may be busy. Tests set their own deadlines.
const single = { ...native, testTimeout: 90_000, hookTimeout: 90_000 };

// Browser tabs use the CPU constantly, so running more of them than there are cores only slows each one down.
const tabs = { ...single, maxConcurrency: 2 };

// Each Vitest process runs one file at a time. test/run/main.ts starts a separate process for each file.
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
      // Run all files sequentially in one process, which keeps their shared cluster alive.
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
    // This limit is per Vitest process. test/run/schedule.ts runs several processes in parallel.
    maxWorkers: 2,
    projects: [
      {
        test: {
          ...single,
          name: 'unit',
          include: ['test/{unit,property,sim}/**/*.test.ts'],
          // Test files share a process, because loading the sources for each file took longer than the tests.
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
