/** Reports backups and checks that run, fail or are overdue, and keeps `apply` from removing what they need. */
import { count } from '../../crdt/listed.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { PluginError } from '../api.ts';
import { checkVersion } from '../shared/installation.ts';
import { secretsOf } from './schema/kind.ts';
import { isDirectory } from './schema/location.ts';
import { hostNames } from './tasks/identity.ts';
import { identityOf, pauseMessage, taskStates, tasksOf, type TaskState } from './tasks/status.ts';
import { good, warn, type CheckResult } from '../../daemon/health/check-result.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

/** The retention needs the repository to itself, so it may have to wait a few hours for other backups. */
const expireFailuresMax = 6;

function describe({ task }: TaskState): string {
  if (task.kind === 'check') return `the check of repository ${task.repository.name}`;
  return `the ${task.kind === 'backup' ? 'backup' : 'removal of old backups'} of ${task.storage.name}`;
}

/** The age is rounded, so that the text of an alert seldom changes. */
function lastGood({ task, goodMs }: TaskState, nowMs: number): string {
  if (task.kind === 'expire') return '';
  if (goodMs === 0) return ` (no good ${task.kind} yet)`;
  const hours = Math.floor((nowMs - goodMs) / 3_600_000);
  const age = hours < 48 ? count(hours, 'hour') : count(Math.floor(hours / 24), 'day');
  return ` (last good ${task.kind}: ${hours < 1 ? 'less than an hour' : age} ago)`;
}

export function symptomOf(state: TaskState, nowMs: number): Symptom | null {
  const { task, failure } = state;
  const { name } = task.storage ?? task.repository;
  const subject = task.kind === 'expire' ? `retention of ${name}` : name;
  const common = { subject, objects: objectRefs(task.storage ? 'storage' : 'repository', [name]) };
  const retry = `run \`trellis backup ${task.kind === 'check' ? 'check' : 'run'} ${name}\``;
  const age = lastGood(state, nowMs);
  if (state.state === 'overdue')
    return { ...common, text: `${describe(state)} is overdue${age}`, todo: retry };
  if (failure === undefined || (task.kind === 'expire' && failure.failures < expireFailuresMax))
    return null;
  const text = `${describe(state)} failed on ${failure.host.name}${age}: ${failure.error}`;
  return { ...common, text, todo: `to try again now, ${retry}` };
}

function check(of: 'backup' | 'repository-check', state: 'failed' | 'overdue') {
  const find = (node: NodeApi, nowMs: number): readonly Symptom[] =>
    taskStates(node, nowMs)
      .filter((one) => one.pause === null && one.obstacle === undefined)
      .filter((one) => one.state === state && (one.task.kind !== 'check') === (of === 'backup'))
      .flatMap((one) => symptomOf(one, nowMs) ?? []);
  return { code: `${of}-${state}`, find } as const;
}

/** A repository that no host has is reported through its storage, if it has any. */
function blocked(node: NodeApi, nowMs: number): readonly Symptom[] {
  const states = taskStates(node, nowMs).filter(({ obstacle }) => obstacle !== undefined);
  return states.flatMap((state) => {
    const { storage, repository } = state.task;
    if (!storage && states.some(({ task }) => task.storage && task.repository === repository))
      return [];
    const { name } = storage ?? repository;
    const { text, todo } = state.obstacle!;
    return {
      subject: name,
      objects: objectRefs(storage ? 'storage' : 'repository', [name]),
      text: storage ? `${name} cannot be backed up${lastGood(state, nowMs)}: ${text}` : text,
      todo,
    };
  });
}

/** Returns the directories that an online host has, with the reports of the online hosts. */
function directories(node: NodeApi) {
  return tasksOf(node).flatMap(({ kind, repository }) => {
    if (kind !== 'check' || !isDirectory(repository)) return [];
    const identity = identityOf(node, repository);
    const [holders = [], lacking = []] = [identity.holders, identity.lacking].map((reports) =>
      reports.filter(({ host }) => host.liveness === 'alive'),
    );
    const { name, url } = repository;
    const common = { subject: name, objects: objectRefs('repository', [name]) };
    return holders.length === 0 ? [] : { name, url, holders, lacking, common };
  });
}

function otherRepositories(node: NodeApi): readonly Symptom[] {
  return directories(node).flatMap(({ name, url, holders, lacking, common }) => {
    const others = lacking.filter(({ seen }) => seen !== 'none');
    if (others.length === 0) return [];
    return {
      ...common,
      text: `repository ${name} is on ${hostNames(holders)}; ${url} on ${hostNames(others)} is another repository, whose backups are not used`,
      todo: `move that directory to another path, where you can add it under another name; or, to use it instead, run \`trellis repository init ${name} --replace --on ${others[0]!.host.name}\``,
    };
  });
}

/** A copy has the ID of its original, so only their contents tell them apart. */
function copiedRepositories(node: NodeApi): readonly Symptom[] {
  return directories(node).flatMap(({ name, url, holders, common }) => {
    if (new Set(holders.map(({ snapshotsHash }) => snapshotsHash)).size === 1) return [];
    return {
      ...common,
      text: `${hostNames(holders)} have separate copies of repository ${name}, with different backups`,
      todo: `keep one copy at ${url}, and move the others to another path; to share it, mount it, for example through NFS`,
    };
  });
}

export function resticCheck(): Promise<CheckResult> {
  return checkVersion('restic').then(
    () => good('no problems found'),
    ({ message, details }: PluginError) => warn(message, String(details['todo'])),
  );
}

export default defineHooks({
  doctorChecks: (node) => (node.envView().repositories.size > 0 ? [['restic', resticCheck]] : []),
  checks: [
    check('backup', 'failed'),
    check('backup', 'overdue'),
    {
      code: 'backup-paused',
      find: (node, nowMs) =>
        taskStates(node, nowMs).flatMap(({ task, pause }) => {
          if (task.kind !== 'backup' || pause === null) return [];
          const { name } = task.storage;
          return {
            subject: name,
            objects: objectRefs('storage', [name]),
            ...pauseMessage(name, pause),
          };
        }),
    },
    { code: 'backup-blocked', find: blocked },
    { code: 'repository-differs', find: otherRepositories },
    { code: 'repository-copied', find: copiedRepositories },
    check('repository-check', 'failed'),
    check('repository-check', 'overdue'),
    {
      // Concurrent changes can remove a repository that another change starts to use.
      code: 'repository-missing',
      find: (node) => {
        const { storage = [], repositories = [] } = node.committedPlan()?.inputs ?? {};
        return storage
          .filter(({ backup }) => backup && !repositories.some((r) => r.name === backup.repository))
          .map(({ name, backup }) => ({
            subject: name,
            objects: objectRefs('storage', [name]),
            text: `${name} is not backed up, because there is no repository ${backup?.repository}`,
            todo: 'create it with `trellis repository add`',
          }));
      },
    },
  ],
  backgroundWork: (node) =>
    taskStates(node, Date.now()).flatMap((state) => {
      const { task, running } = state;
      if (running === undefined) return [];
      const summary = `${describe(state)} is running on ${running.host.name}`;
      const { name } = task.storage ?? task.repository;
      return {
        kind: task.storage ? 'storage' : 'repository',
        name,
        summary,
        details: running.progress,
      };
    }),
  validate: (context, { repositories = [], storage = [], secrets = [] }) => {
    const view = nodeOf(context).envView();
    const assertKept = (kind: 'repositories' | 'secrets', name: string, user: string): void => {
      const after = kind === 'secrets' ? secrets : repositories;
      if (!view[kind].has(name) || after.some((one) => one.name === name)) return;
      refuse(`${name} cannot be removed, because ${user} uses it`, `change ${user} first`);
    };
    for (const { name, backup } of storage)
      if (backup !== undefined) assertKept('repositories', backup.repository, `storage ${name}`);
    for (const one of repositories)
      for (const secret of secretsOf(one)) assertKept('secrets', secret, `repository ${one.name}`);
    return Promise.resolve();
  },
});
