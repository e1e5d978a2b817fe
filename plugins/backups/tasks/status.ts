/** What hosts report about their backups and checks, and what follows from it: when each is due, failed or overdue. */
import { hash32 } from '../../../crdt/hash32.ts';
import { defaultSchedule } from '../../../crdt/kinds/backup.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { backupHostsOf } from '../../storage/service.ts';
import type { TaskStatus } from '../answers.ts';
import { parseDataVersion, type DataVersion } from '../data-version.ts';
import type { Repository } from '../schema/kind.ts';
import {
  identityFrom,
  identityShape,
  lackingLast,
  lacks,
  unavailable,
  type Identity,
} from './identity.ts';
import { lineageOf, pauseReasonOf, pauseReasons, type PauseReason } from './lineage.ts';
import { z } from 'zod';
import { flagOrFalse, numberOrZero, recordOf, textOrEmpty } from '../../../crdt/shapes.ts';
import type { Parsed } from '../../../crdt/shapes.ts';
import { defineFact } from '../../../crdt/facts/topic.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { nextRunMs } from '../../../daemon/exclusive/jobs/due-run.ts';
import { zoneOffset } from '../../../daemon/base/time-zones.ts';
import { notFound } from '../../../daemon/base/only-match.ts';

const hourMs = 3_600_000;
const checkEveryMs = 7 * 24 * hourMs;

/** An `expire` task applies the retention. It has a record only from a good backup until it succeeds. */
export type Task = { readonly key: string; readonly repository: Repository } & (
  | { readonly kind: 'backup' | 'expire'; readonly storage: Storage }
  | { readonly kind: 'check'; readonly storage?: undefined }
);

const textUpTo = (charsMax: number) => textOrEmpty.transform((text) => text.slice(0, charsMax));

/** One host's record of a task. Times are from its wall clock, and 0 means never. Empty fields are not sent or stored. */
export const taskRecordShape = z.object({
  sinceMs: numberOrZero,
  /** When the last good run started. */
  goodMs: numberOrZero,
  failedMs: numberOrZero,
  /** The number of failures since the last good run. */
  failures: numberOrZero,
  error: textUpTo(600),
  /** What the task is doing, or '' if it is not running. */
  progress: textUpTo(100),
  /** Whether this host can check the repository. */
  canCheck: flagOrFalse,
  /** In the record with a storage's `baselineKey`, its baseline as a formatted `DataVersion`. Otherwise ''. */
  baseline: textUpTo(100),
  ...identityShape.shape,
});

export type TaskRecord = Parsed<typeof taskRecordShape>;

export const backupsTopic = defineFact(
  'backups',
  z.object({ v: numberOrZero, tasks: recordOf(taskRecordShape) }),
);

export function checkKey({ id, url }: Repository): string {
  return `check/${id}/${hash32(url)}`;
}

/** A task starts afresh when the location of its repository changes. */
const tasksIn = memoized(({ repositories = [], storage = [] }: PlanInputs): readonly Task[] =>
  repositories.flatMap((repository): Task[] => {
    const place = hash32(repository.url);
    const own = storage.filter(
      (one) => one.backup?.repository === repository.name && !isAwaitingRestore(one),
    );
    const ofStorage = (['backup', 'expire'] as const).flatMap((kind) =>
      own.map((one) => ({ kind, key: `${kind}/${one.id}/${place}`, repository, storage: one })),
    );
    return [...ofStorage, { kind: 'check', key: checkKey(repository), repository }];
  }),
);

export function tasksOf(node: NodeApi): readonly Task[] {
  const plan = node.committedPlan();
  return plan?.isAccepted === true ? tasksIn(plan.inputs) : [];
}

/** Finds a repository of the committed plan. Throws NOT_FOUND. */
export function deployedRepository(node: NodeApi, name: string): Repository {
  const found = tasksOf(node).find(({ repository }) => repository.name === name);
  if (found === undefined) throw notFound('repository', name);
  return found.repository;
}

export interface TaskState extends TaskStatus {
  readonly task: Task;
  readonly goodMs: number;
  /** When the first host learned of the task, or Infinity if none has. */
  readonly sinceMs: number;
  /** Why the task waits for an operator, or null. */
  readonly pause: PauseReason | null;
  /** Why no host can run the task, because none of those that could has the repository. */
  readonly obstacle?: { readonly text: string; readonly todo: string };
  /** When the next run is due, or null if the task is paused or blocked, or no host knows it yet. */
  readonly dueMs: number | null;
  readonly failure: (TaskRecord & { readonly host: HostView }) | undefined;
  readonly running: (TaskRecord & { readonly host: HostView }) | undefined;
  /** The online hosts that can check the repository. */
  readonly checkers: readonly HostView[];
}

function reportsOf(node: NodeApi) {
  return envMembers(node).flatMap((host) => {
    const fact = node.fact(backupsTopic, host.node);
    return fact === null ? [] : { host, records: fact.value.tasks };
  });
}

function recordsOf(reports: ReturnType<typeof reportsOf>, key: string) {
  return reports.flatMap(({ host, records }) => {
    const record = records[key];
    return record === undefined ? [] : { ...record, host };
  });
}

/** `own` is this host's record, which it may not have published yet. */
export function identityOf(node: NodeApi, repository: Repository, own?: TaskRecord): Identity {
  const reports = reportsOf(node);
  const self = own && node.hosts().find(({ id }) => id === node.self.host);
  const published = recordsOf(reports, checkKey(repository));
  const others = published.filter(({ host }) => host.id !== self?.id);
  const all = own && self ? [...others, { ...own, host: self }] : published;
  // An earlier release records no ID, and neither does a cluster backup.
  const wasUsed = (): boolean =>
    tasksOf(node).some(
      (task) =>
        task.repository.id === repository.id &&
        recordsOf(reports, task.key).some(({ goodMs }) => goodMs > 0),
    ) ||
    (node.envView().restoredAtMs !== undefined &&
      [...node.envView().storage.values()].some(
        (one) => one.backup?.repository === repository.name && isAwaitingRestore(one),
      ));
  return identityFrom(repository, all, wasUsed);
}

/** Returns the hosts that can read a storage for a backup, best first. Those that lack the repository come last. */
export function backupHosts(
  node: NodeApi,
  storage: Storage,
  identity: Identity,
): readonly HostView[] {
  return lackingLast(identity, backupHostsOf(node, storage));
}

function obstacleOf(node: NodeApi, task: Task, identity: Identity): TaskState['obstacle'] {
  if (identity.lacking.length === 0 || task.kind === 'expire') return undefined;
  const hosts =
    task.storage === undefined
      ? identity.reports.flatMap(({ host }) => (host.liveness === 'alive' ? host : []))
      : backupHostsOf(node, task.storage);
  if (hosts.length === 0 || hosts.some(({ id }) => !lacks(identity, id))) return undefined;
  const { reason, todo } = unavailable(task.repository, identity, hosts, task.storage).details;
  return { text: String(reason), todo: String(todo) };
}

/** Merges the records of all hosts. */
export function taskStates(node: NodeApi, nowMs: number): readonly TaskState[] {
  const tasks = tasksOf(node);
  if (tasks.length === 0) return [];
  const reports = reportsOf(node);
  const identities = new Map<Repository, Identity>();
  return tasks.map((task) => {
    const identity = identities.get(task.repository) ?? identityOf(node, task.repository);
    identities.set(task.repository, identity);
    const { generation, foundMs } = identity.chosen;
    const state = stateOf(task, recordsOf(reports, task.key), nowMs, generation > 0 ? foundMs : 0);
    const pause = task.storage === undefined ? null : pauseOf(node, task.storage);
    const obstacle = obstacleOf(node, task, identity);
    const cause = pause === null ? obstacle : pauseMessage(task.storage!.name, pause);
    if (cause === undefined) return state;
    const error = `${cause.text}; ${cause.todo}`;
    return { ...state, pause, ...(obstacle && { obstacle }), state: 'failed', error, dueMs: null };
  });
}

export function baselineKey({ id }: Pick<Storage, 'id'>): string {
  return `baseline/${id}`;
}

/** Returns the newest baseline that any host has. `own` is this host's record, which it may not have published yet. */
export function baselineOf(node: NodeApi, storage: Storage, own?: TaskRecord): DataVersion | null {
  const all = [own, ...reportsOf(node).map(({ records }) => records[baselineKey(storage)])];
  const baselines = all.flatMap((record) => parseDataVersion(record?.baseline ?? '') ?? []);
  return baselines.toSorted((a, b) => b.atMs - a.atMs)[0] ?? null;
}

export function pauseOf(node: NodeApi, storage: Storage): PauseReason | null {
  const baseline = baselineOf(node, storage);
  const current = baseline && lineageOf(node, storage);
  return baseline && current && pauseReasonOf(storage, current, baseline);
}

export function pauseMessage(
  name: string,
  reason: PauseReason,
): { readonly text: string; readonly todo: string } {
  const otherwise =
    reason === 'copy'
      ? 'remove `backup` from its file'
      : `restore the latest backup with \`trellis backup restore ${name}\``;
  return {
    text: `the backups of ${name} are paused, because ${pauseReasons[reason]}`,
    todo: `${otherwise}, or keep the current data with \`trellis backup resume ${name}\``,
  };
}

/** Runs before `replacedMs` do not count, because they used the previous repository. */
export function stateOf(
  task: Task,
  records: readonly (TaskRecord & { readonly host: HostView })[],
  nowMs: number,
  replacedMs = 0,
): TaskState {
  // A host whose clock is wrong must not hold up the schedule or hide a failure.
  const past = (ms: number): number => (ms <= nowMs + hourMs ? ms : 0);
  const counted = (ms: number): number => (ms >= past(replacedMs) ? past(ms) : 0);
  const goodMs = Math.max(0, ...records.map((one) => counted(one.goodMs)));
  const [failure] = records
    .filter(({ failedMs }) => counted(failedMs) > goodMs)
    .toSorted((a, b) => b.failedMs - a.failedMs);
  const online = records.filter(({ host }) => host.liveness === 'alive');
  const running = online.find(({ progress }) => progress !== '');
  const sinceMs = Math.max(past(replacedMs), Math.min(...records.map((one) => past(one.sinceMs))));
  const scheduledMs = records.length === 0 ? Infinity : nextMs(task, goodMs || sinceMs);
  const dueMs =
    failure === undefined
      ? scheduledMs
      : Math.min(
          nextMs(task, failure.failedMs),
          failure.failedMs + Math.min(hourMs, 60_000 * 4 ** (failure.failures - 1)),
        );
  const isOverdue = nowMs > scheduledMs + (running === undefined ? hourMs : 24 * hourMs);
  const fine = running === undefined ? (goodMs === 0 ? 'new' : 'ok') : 'running';
  return {
    task,
    state: failure === undefined ? (isOverdue ? 'overdue' : fine) : 'failed',
    lastGoodAt: goodMs === 0 ? null : new Date(goodMs).toISOString(),
    error: failure?.error ?? null,
    goodMs,
    sinceMs: Math.min(...records.map((one) => one.sinceMs)),
    pause: null,
    dueMs: Number.isFinite(dueMs) ? dueMs : null,
    failure,
    running,
    checkers: online.flatMap(({ canCheck, host }) => (canCheck ? host : [])),
  };
}

/** The checks ask every second, so the last answers are kept. */
const nextTimes = memoized((_task: Task) => new Map<number, number>());

function nextMs(task: Task, afterMs: number): number {
  if (task.kind !== 'backup') return task.kind === 'check' ? afterMs + checkEveryMs : Infinity;
  const { schedule: run = defaultSchedule, timeZone = 'UTC' } = task.storage.backup!;
  const known = nextTimes(task);
  if (known.size > 4) known.clear();
  if (!known.has(afterMs))
    known.set(afterMs, nextRunMs({ run, timeZone }, afterMs, zoneOffset) ?? Infinity);
  return known.get(afterMs)!;
}
