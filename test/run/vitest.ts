/** Runs one test job. Tests are counted from Vitest's report, and a crash of Vitest counts as a failure. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { root, toolEnv } from '../../bootstrap/setup.mjs';
import { killLeftovers } from './leftovers.ts';
import type { Job } from './plan.ts';

export interface Result {
  readonly passed: number;
  readonly failed: number;
  /** One line for each of the first few failures. */
  readonly failures: readonly string[];
  readonly durations: readonly { readonly file: string; readonly ms: number }[];
}

export interface JobOptions {
  readonly env: object;
  /**
   * Whether output is streamed. If false, it is printed when the job finishes, so that it is not mixed with that of
   * other jobs.
   */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

interface FileReport {
  readonly name: string;
  readonly status: string;
  readonly message?: string;
  readonly startTime: number;
  readonly endTime: number;
  readonly assertionResults: readonly {
    readonly status: string;
    readonly fullName: string;
    readonly failureMessages: readonly string[];
  }[];
}

/** The maximum number of failures per job in the summary. All failures appear in the earlier output. */
const failuresMax = 20;

export async function runVitest(job: Job, options: JobOptions): Promise<Result> {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-test-'));
  try {
    const startMs = performance.now();
    const status = await spawnVitest(job, dir, options);
    const result = readReport(job, path.join(dir, 'report.json'), status);
    const ms = performance.now() - startMs;
    const left = await killLeftovers(dir);
    return {
      passed: result.passed,
      failed: result.failed + left.length,
      failures: [
        ...result.failures,
        ...left.map((one) => `${job.name} left a process running: ${one}`),
      ],
      // Use the total time, because Vitest's report excludes hooks, in which end-to-end tests set up their hosts.
      durations: job.name.endsWith('.test.ts') ? [{ file: job.name, ms }] : result.durations,
    };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Runs Vitest and returns its exit code, or null if it was killed by a signal. */
async function spawnVitest(job: Job, dir: string, options: JobOptions): Promise<number | null> {
  const args = [
    path.join(root, 'node_modules', '.bin', 'vitest'),
    'run',
    ...job.projects.flatMap((project) => ['--project', project]),
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${path.join(dir, 'report.json')}`,
    ...job.args,
  ];
  const env = toolEnv(process.execPath, options.env);
  env.PATH += `${path.delimiter}${dir}`;
  const logFile = path.join(dir, 'output.log');
  const log = openSync(logFile, 'w');
  // Use a mount namespace, so that the mounts and loop devices of a killed test are cleaned up with it.
  const hasMounts = job.projects.includes('conformance') && process.getuid?.() === 0;
  const command = [...(hasMounts ? ['unshare', '--mount'] : []), process.execPath, ...args];
  const child = spawn('setpriv', ['--pdeathsig', 'TERM', ...command], {
    env,
    stdio: options.isLive ? 'inherit' : ['ignore', log, log],
    // Start a new session. Linux divides CPU time between sessions first, so a CPU-heavy job cannot starve another.
    detached: !options.isLive,
  });
  closeSync(log);
  const hasHosts = job.projects.some((project) => project.startsWith('e2e'));
  if (!hasHosts && !options.isLive && process.getuid?.() === 0) raiseCpuShare(child.pid);
  const stop = (): void => void child.kill('SIGTERM');
  options.signal.addEventListener('abort', stop);
  const [status] = (await once(child, 'exit')) as [number | null];
  options.signal.removeEventListener('abort', stop);
  process.stdout.write(readFileSync(logFile));
  return status;
}

/**
 * Gives a job the CPU share of three testbed hosts. Each host in an end-to-end test has its own share, so other jobs
 * would otherwise starve.
 */
function raiseCpuShare(pid: number | undefined): void {
  const file = `/proc/${pid}/autogroup`;
  if (existsSync(file)) writeFileSync(file, '-5');
}

function readReport(job: Job, report: string, status: number | null): Result {
  const crash = `${job.name}: vitest exited with ${status ?? 'a signal'}`;
  if (!existsSync(report)) return { passed: 0, failed: 1, failures: [crash], durations: [] };
  const { numPassedTests, numFailedTests, testResults } = JSON.parse(
    readFileSync(report, 'utf8'),
  ) as { numPassedTests: number; numFailedTests: number; testResults: FileReport[] };
  const failed = numFailedTests + testResults.filter(hasFailedOutsideTests).length;
  const isCrashed = failed === 0 && status !== 0;
  return {
    passed: numPassedTests,
    failed: isCrashed ? 1 : failed,
    failures: isCrashed ? [crash] : testResults.flatMap(failuresOf).slice(0, failuresMax),
    durations: testResults.map(({ name, startTime, endTime }) => ({
      file: path.relative(root, name),
      ms: endTime - startTime,
    })),
  };
}

/** Whether the file failed to load, or one of its hooks failed. */
function hasFailedOutsideTests(file: FileReport): boolean {
  return file.status === 'failed' && file.assertionResults.every((one) => one.status !== 'failed');
}

/**
 * Returns one line per failed test, or one for the whole file, with the file name, the test name and the start of the
 * error message.
 */
function failuresOf(file: FileReport): string[] {
  const name = path.relative(root, file.name);
  if (hasFailedOutsideTests(file)) return [`${name}: ${firstLine(file.message)}`];
  return file.assertionResults
    .filter((result) => result.status === 'failed')
    .map((result) => `${name} > ${result.fullName}: ${firstLine(result.failureMessages[0])}`);
}

function firstLine(message = ''): string {
  return (message.split('\n', 1)[0] ?? '').slice(0, 300);
}
