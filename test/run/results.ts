/** Turns what Vitest reports into results, and results into the summary of a run. */
import type { Job } from './plan.ts';

export interface Result {
  /** One file, or all arguments of a job whose failure belongs to no single file. */
  readonly files: readonly string[];
  readonly passed: number;
  /** One line for each failure. */
  readonly failures: readonly string[];
  readonly ms: number;
  /** The failures of the first attempt, if this is the result of the second. */
  readonly firstFailures?: readonly string[];
}

/** One file in Vitest's JSON report. */
export interface FileReport {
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

export interface JobOutcome {
  /** Vitest's exit code, or null if a signal killed it. */
  readonly status: number | null;
  readonly ms: number;
  readonly reports: readonly FileReport[];
  /** The command lines of processes that the job left running. */
  readonly leftovers: readonly string[];
}

const slowestCount = 15;
/** The maximum number of failures per result in the summary. All failures appear in the earlier output. */
const failuresMax = 20;

export const hasPassed = ({ failures }: Result): boolean => failures.length === 0;

/** Returns a result for each file, or one for the whole job if Vitest crashed or a process was left running. */
export function resultsOf(job: Job, { status, ms, reports, leftovers }: JobOutcome): Result[] {
  const results = reports.map((report) => ({
    files: [report.name],
    passed: report.assertionResults.filter((one) => one.status === 'passed').length,
    failures: failuresOf(report),
    // Vitest's times exclude the hooks in which end-to-end tests set up their hosts.
    ms: Math.round(reports.length === 1 ? ms : report.endTime - report.startTime),
  }));
  const errors = leftovers.map((command) => `${job.name} left a process running: ${command}`);
  if (status === null || reports.length === 0 || (status !== 0 && results.every(hasPassed)))
    errors.push(`${job.name}: vitest exited with ${status ?? 'a signal'}`);
  if (errors.length === 0) return results;
  const failures = [...results.flatMap((result) => result.failures), ...errors];
  return [{ files: job.args, passed: countPassed(results), failures, ms }];
}

/** Returns one line per failed test, or one for a file that failed to load or whose hook failed. */
function failuresOf({ name, status, message, assertionResults }: FileReport): string[] {
  const failed = assertionResults.filter((one) => one.status === 'failed');
  if (status === 'failed' && failed.length === 0) return [`${name}: ${firstLine(message)}`];
  return failed.map((one) => `${name} > ${one.fullName}: ${firstLine(one.failureMessages[0])}`);
}

function firstLine(message = ''): string {
  return (message.split('\n', 1)[0] ?? '').slice(0, 300);
}

function countPassed(results: readonly Result[]): number {
  return results.reduce((sum, { passed }) => sum + passed, 0);
}

/** A run without any tests counts as a failure. */
export function isSuccess(results: readonly Result[]): boolean {
  return results.every(hasPassed) && countPassed(results) > 0;
}

/** Returns the lines that end a run. The last one is always 'N passed, N failed'. */
export function summaryOf(results: readonly Result[]): string[] {
  const slowest = results
    .filter(({ files }) => files.length === 1)
    .toSorted((a, b) => b.ms - a.ms)
    .slice(0, slowestCount)
    .map(({ files, ms }) => `${(ms / 1_000).toFixed(0).padStart(4)} s  ${files[0]}`);
  const flaky = results
    .filter(hasPassed)
    .flatMap(({ firstFailures = [] }) => firstFailures.slice(0, failuresMax));
  const failures = results.flatMap((result) => result.failures.slice(0, failuresMax));
  const failed = results.reduce((sum, result) => sum + result.failures.length, 0);
  return [
    ...section('Slowest files:', slowest),
    ...section('Flaky (failed at first, and passed when run alone):', [...new Set(flaky)]),
    ...section('Failures:', failures),
    `${countPassed(results)} passed, ${failed} failed`,
  ];
}

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [title, ...lines.map((line) => `  ${line}`)];
}
