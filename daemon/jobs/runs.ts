/**
 * Runs of jobs and how they went, as hosts tell each other. A host that takes a job over also takes over what it has heard of it, so that
 * the history outlives the host that made it.
 */
import { fieldsOf, numberOr, textOr, wordOr } from '../../crdt/facts/fact-fields.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { OutputLine } from '../../plugins/api.ts';
import type { NodeApi } from '../node-api.ts';
import { keptCharsMax, readKeptLines } from './kept-lines.ts';

/** Topic of the fact, by every host that ever ran a job. */
export const runsTopic = 'runs';

const states = ['running', 'done', 'failed', 'stopped', 'lost'] as const;

export interface RunRecord {
  /** Names the run, see `runNumber`. */
  readonly number: number;
  readonly host: HostId;
  /** `stopped`: an operator stopped the service, which is no failure. `lost`: nobody can say whether it has ended, or even begun. */
  readonly state: (typeof states)[number];
  /** Wall clock of the host, as all times here. */
  readonly startedMs: number;
  /** Absent: it runs. */
  readonly endedMs?: number;
  /** Absent: it runs, or there is none. */
  readonly exitCode?: number;
  /** Why the run did not end well, for people. Absent: it did, or it runs. */
  readonly why?: string;
  /** Last lines of a failed run, which outlive its container. Absent: none are kept. */
  readonly output?: readonly OutputLine[];
  /** Scheduled runs that were skipped because this one was still running. Absent: none. */
  readonly skipped?: number;
  /** When the last of them was due. */
  readonly lastSkippedMs?: number;
}

export interface RunsFact {
  readonly v: 1;
  readonly jobs: readonly { readonly service: ObjectId; readonly runs: readonly RunRecord[] }[];
}

export type KnownRuns = ReadonlyMap<ObjectId, readonly RunRecord[]>;

/** Results that are kept of each job. */
export const runsMax = 10;
/** Of all jobs of one host, so that the fact stays small. */
const allRunsMax = 1_000;
const whyCharsMax = 300;
const allOutputCharsMax = 60_000;

/** From the second for which it is due, and whether an operator asked for it: both may fall on the same second. */
export function runNumber(tick: number, isAsked: boolean): number {
  return tick * 2 + (isAsked ? 1 : 0);
}

export function tickOf(number: number): number {
  return Math.floor(number / 2);
}

export function isAsked(number: number): boolean {
  return number % 2 === 1;
}

/** Newest first, each once: the word of the host that ran it counts before what others suppose. */
export function merged(...lists: readonly (readonly RunRecord[])[]): readonly RunRecord[] {
  const runs = new Map<number, RunRecord>();
  for (const run of lists.flat()) {
    const known = runs.get(run.number);
    if (known === undefined || weightOf(run) > weightOf(known)) runs.set(run.number, run);
  }
  return [...runs.values()].toSorted((a, b) => b.number - a.number).slice(0, runsMax);
}

function weightOf({ state, output }: RunRecord): number {
  if (state === 'running') return 0;
  return state === 'lost' ? 1 : output === undefined ? 2 : 3;
}

export function hasFailed({ state }: Pick<RunRecord, 'state'>): boolean {
  return state === 'failed' || state === 'lost';
}

/** Failed runs since the last success, newest first. A run that is under way or was stopped says nothing either way. */
export function failuresIn(runs: readonly RunRecord[]): readonly RunRecord[] {
  const success = runs.findIndex(({ state }) => state === 'done');
  return (success < 0 ? runs : runs.slice(0, success)).filter(hasFailed);
}

export function runUnderWay(runs: readonly RunRecord[] = []): RunRecord | null {
  return runs.find(({ state }) => state === 'running') ?? null;
}

/** By the word of all hosts. */
export function knownRuns(node: Pick<NodeApi, 'facts'>): KnownRuns {
  const all = new Map<ObjectId, readonly RunRecord[]>();
  for (const { value } of node.facts(runsTopic))
    for (const [service, runs] of readRuns(value))
      all.set(service, merged(all.get(service) ?? [], runs));
  return all;
}

export function readRuns(value: unknown): KnownRuns {
  const { v, jobs } = fieldsOf(value);
  if (v !== 1 || !Array.isArray(jobs)) return new Map();
  return new Map(
    jobs.slice(0, allRunsMax).flatMap((job: unknown) => {
      const { service, runs } = fieldsOf(job);
      if (typeof service !== 'string' || !Array.isArray(runs)) return [];
      return [[service as ObjectId, runs.slice(0, runsMax).flatMap(readRun)]] as const;
    }),
  );
}

function readRun(value: unknown): readonly RunRecord[] {
  const { number, host, state, startedMs, endedMs, exitCode, why, output } = fieldsOf(value);
  const { skipped, lastSkippedMs } = fieldsOf(value);
  if (!Number.isSafeInteger(number) || typeof host !== 'string') return [];
  return [
    {
      number: number as number,
      host: host as HostId,
      state: wordOr(state, states, 'lost'),
      startedMs: numberOr(startedMs),
      ...(typeof endedMs === 'number' ? { endedMs } : {}),
      ...(typeof exitCode === 'number' ? { exitCode } : {}),
      ...(why === undefined ? {} : { why: textOr(why).slice(0, whyCharsMax) }),
      ...(Array.isArray(output) ? { output: readKeptLines(output) } : {}),
      ...(typeof skipped === 'number' ? { skipped, lastSkippedMs: numberOr(lastSkippedMs) } : {}),
    },
  ];
}

/** The oldest runs are left out where there are too many, and only the newest outputs are kept. */
export function runsFact(all: KnownRuns): RunsFact {
  const each = Math.max(1, Math.min(runsMax, Math.floor(allRunsMax / Math.max(1, all.size))));
  const jobs = [...all].slice(0, allRunsMax);
  const whole = new Set(
    jobs
      .flatMap(([, runs]) => runs.find(({ output }) => output !== undefined) ?? [])
      .toSorted((a, b) => b.startedMs - a.startedMs)
      .slice(0, Math.floor(allOutputCharsMax / keptCharsMax)),
  );
  const told = (run: RunRecord): RunRecord => (whole.has(run) ? run : withoutOutput(run));
  return {
    v: 1,
    jobs: jobs.map(([service, runs]) => ({ service, runs: runs.slice(0, each).map(told) })),
  };
}

function withoutOutput({ output: _output, ...run }: RunRecord): RunRecord {
  return run;
}
