/**
 * The test runner behind `npm test`, `npm run test:ci`, `npm run test:full` and `npm run e2e`. A run always ends with
 * the line 'N passed, N failed'. bootstrap/run.mjs starts it once Node and the dependencies are installed.
 */
import { globSync } from 'node:fs';
import path from 'node:path';
import { updateApiFiles } from '../../bootstrap/generate/api-files.ts';
import {
  fullPackages,
  guestPackages,
  needPackages,
  testPackages,
} from '../../bootstrap/checkout/packages.mjs';
import { fail, root, say } from '../../bootstrap/checkout/setup.mjs';
import { cleanUpAbandoned } from '../testbed/cleanup.ts';
import { changedSince, contentId, readSources } from './changes.ts';
import { loadFeatures } from './features.ts';
import { parseOptions, UsageError, type Mode, type Options } from './options.ts';
import { jobsOf, selectTests, typedJob, type Job } from './plan.ts';
import { isSuccess, summaryOf, type Result } from './results.ts';
import { retryFailed, runAll } from './schedule.ts';
import { testsSince } from './since.ts';
import { ResultStore } from './store.ts';
import { runVitest } from './vitest.ts';

const options = readOptions();
const allTests = globSync('test/**/*.test.ts', { cwd: root });
/** Results with another container engine are kept apart. */
const resultsId = (): string | null =>
  contentId()?.concat(process.env['TRELLIS_TEST_ENGINE'] ?? '') ?? null;
const store = new ResultStore(path.join(root, 'dist/test-results'), options.size, resultsId);
const isRoot = process.getuid?.() === 0;
const interrupt = new AbortController();
const startMs = performance.now();

if (options.isList) console.log((await selectFiles()).join('\n'));
else {
  const results = await (options.args.length > 0 ? runNamed(options.args) : runSelected());
  say(`the tests took ${elapsed()}`);
  if (results.length === 0) say('no tests were run');
  console.log(summaryOf(results).join('\n'));
  process.exitCode = isSuccess(results) ? 0 : 1;
}

function readOptions(): Options {
  const [mode = 'quick', ...words] = process.argv.slice(2);
  try {
    return parseOptions(mode as Mode, words);
  } catch (error) {
    if (error instanceof UsageError) return fail(error.message);
    throw error;
  }
}

async function selectFiles(): Promise<string[]> {
  if (options.since === null) return selectTests(options, allTests);
  const changed = changedSince(options.since);
  const files = selectTests(options, testsSince(changed, readSources(), await loadFeatures()));
  say(
    `${changed.length} files changed since ${options.since}, affecting ${files.length} test files`,
  );
  return files;
}

/** Runs the files of a level that have not passed yet, and repeats those that fail. */
async function runSelected(): Promise<Result[]> {
  const files = await selectFiles();
  const reused = store.resume(files, options.isFresh);
  if (reused.length > 0)
    say(
      `${reused.length} of ${files.length} files have already passed; add --fresh to run them again`,
    );
  const done = new Set(reused.flatMap((result) => result.files));
  const jobs = jobsOf(
    files.filter((file) => !done.has(file)),
    store.durations(),
  );
  return withMachine(jobs, async () => {
    const first = await runAll(jobs, (job) => runAndStore(job, jobs));
    const final = interrupt.signal.aborted ? first : await retryFailed(first, runAgain);
    return [...reused, ...final];
  });
}

/** Runs what the user has named exactly once, whether or not it has passed before. */
function runNamed(args: readonly string[]): Promise<Result[]> {
  if (args.every((word) => allTests.includes(word))) {
    const jobs = jobsOf(args, store.durations());
    return withMachine(jobs, () => runAll(jobs, (job) => runAndStore(job, jobs)));
  }
  // A filter may select only some tests of a file, so these results are not stored.
  const job = typedJob(options.mode, args);
  return withMachine([job], () => runJob(job, true));
}

/** Installs what the jobs need, and cleans up after them. */
async function withMachine(jobs: readonly Job[], run: () => Promise<Result[]>): Promise<Result[]> {
  needPackages(packagesOf(jobs), 'the tests');
  await updateApiFiles();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(signal, () => interrupt.abort());
  const results = await run();
  // The shared cluster and interrupted jobs leave files and cgroups.
  if (isRoot && jobs.some(isE2e)) await cleanUpAbandoned();
  return results;
}

function isE2e({ projects }: Job): boolean {
  return projects.some((project) => project.startsWith('e2e'));
}

function packagesOf(jobs: readonly Job[]): typeof testPackages {
  const projects = jobs.flatMap((job) => job.projects);
  const isBasic = projects.every((project) => ['unit', 'e2e-quick'].includes(project));
  return [
    ...testPackages,
    ...(isBasic ? [] : fullPackages),
    ...(jobs.some(({ load }) => load === 'guests') ? guestPackages : []),
  ];
}

async function runAndStore(job: Job, jobs: readonly Job[]): Promise<Result[]> {
  const isOnly = jobs.length === 1;
  if (!isOnly && !interrupt.signal.aborted)
    say(`${elapsed()}: starting ${job.name} (${jobs.indexOf(job) + 1}/${jobs.length})`);
  return stored(await runJob(job, isOnly));
}

async function runAgain(job: Job, firstFailures: readonly string[]): Promise<Result[]> {
  say(`${elapsed()}: running ${job.name} again, alone`);
  const results = await runJob(job, true);
  return stored(results.map((result) => ({ ...result, firstFailures })));
}

function stored(results: Result[]): Result[] {
  // An interrupted file may not have run all of its tests.
  if (!interrupt.signal.aborted) store.add(results);
  return results;
}

async function runJob(job: Job, isLive: boolean): Promise<Result[]> {
  const notRun = (why: string): Result[] => [
    { files: job.args, passed: 0, failures: [`${job.name} was not run: ${why}`], ms: 0 },
  ];
  if (interrupt.signal.aborted) return notRun('the run was interrupted');
  if (isE2e(job) && !isRoot)
    return notRun('it creates network namespaces and container engines; run it as root');
  const env = {
    // Share a compile cache, because tests start hundreds of Node processes that load the same sources.
    NODE_COMPILE_CACHE: path.join(root, 'dist/compile-cache'),
    TRELLIS_TESTS: options.size,
  };
  return runVitest(job, { env, isLive, signal: interrupt.signal });
}

function elapsed(): string {
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
}
