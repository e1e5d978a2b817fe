/** Runs one test job in a Vitest process. */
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
import { root, toolEnv } from '../../bootstrap/checkout/setup.mjs';
import { killLeftovers } from './leftovers.ts';
import type { Job } from './plan.ts';
import { resultsOf, type FileReport, type Result } from './results.ts';

export interface JobOptions {
  readonly env: object;
  /**
   * Whether output is streamed. If false, it is printed when the job finishes, so that it is not mixed with that of
   * other jobs.
   */
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

export async function runVitest(job: Job, options: JobOptions): Promise<Result[]> {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-test-'));
  try {
    const startMs = performance.now();
    const status = await spawnVitest(job, dir, options);
    const ms = performance.now() - startMs;
    const reports = readReports(path.join(dir, 'report.json'));
    return resultsOf(job, { status, ms, reports, leftovers: await killLeftovers(dir) });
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
    // The runner decides how many files run at once.
    ...(options.isLive ? [] : ['--maxWorkers=1']),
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
  const needsShare = !hasHosts && job.load !== 'background' && !options.isLive;
  if (needsShare && process.getuid?.() === 0) raiseCpuShare(child.pid);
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

function readReports(file: string): FileReport[] {
  if (!existsSync(file)) return [];
  const { testResults } = JSON.parse(readFileSync(file, 'utf8')) as { testResults: FileReport[] };
  return testResults.map((report) => ({ ...report, name: path.relative(root, report.name) }));
}
