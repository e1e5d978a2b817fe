/** `trellis backup run`, `resume`, `ls` and `check`. With `here`, an operation runs on the host that receives it. */
import { listed } from '../../../crdt/listed.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { backupHostsOf, primariesOf } from '../../storage/service.ts';
import { agentKey, checkPercent, loadActions } from '../tasks/agent.ts';
import type { BackupList, BackupResult, ResumeResult } from '../answers.ts';
import commands from '../commands.ts';
import { callInTurn, callWithRepository, isElsewhere, optionsOf } from './forward.ts';
import { failure } from '../restic/errors.ts';
import { unavailable } from '../tasks/identity.ts';
import {
  backupHosts,
  deployedRepository,
  identityOf,
  pauseMessage,
  pauseOf,
  tasksOf,
  type Task,
} from '../tasks/status.ts';
import { KeyedQueue } from '../../docker/queues.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { reportStep } from '../../../daemon/operations/progress.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { verificationRow } from '../../forks/service.ts';

const listingsMax = 8;

/** Runs one listing per repository at a time, because each starts a restic process and every viewer can request one. */
export class ListingQueue {
  readonly #queue = new KeyedQueue();
  /** The repository of each listing that is running or waiting. */
  readonly #pending: string[] = [];

  async run<T>(repository: string, list: () => Promise<T>): Promise<T> {
    const pending = this.#pending;
    if (pending.filter((one) => one === repository).length >= listingsMax)
      throw new ClusterError('BUSY', { what: `listings of ${repository}`, max: listingsMax });
    pending.push(repository);
    return await this.#queue
      .run(repository, list)
      .finally(() => pending.splice(pending.indexOf(repository), 1));
  }
}

const planWaitMs = 3_000;

export function backupOperations(tools: HostTools): readonly Operation[] {
  const listings = new ListingQueue();
  return [
    handle(commands['backup run'], (context, given) => run(context, tools, given)),
    handle(commands['backup resume'], (context, given) => resume(context, tools, given)),
    handle(commands['backup ls'], async (context, given) => {
      const found = await list(context, tools, listings, given);
      const node = nodeOf(context, given);
      const verifications = [...node.envView().storage.values()]
        .filter(({ name, backup }) => backup !== undefined && name === (given.storage ?? name))
        .map((storage) => verificationRow(node, storage))
        .filter(({ everyMs, verifiedAt, error }) => (everyMs ?? verifiedAt ?? error) !== null);
      return verifications.length === 0 || given.here ? found : { ...found, verifications };
    }),
    handle(commands['backup check'], async (context, { name, readData, here, env }) => {
      const task = await checkTask(context, env, name);
      const identity = identityOf(nodeOf(context, { env }), task.repository);
      if (!here)
        return await callWithRepository(
          context,
          callOf('backup/check', { name, readData }),
          identity,
        );
      const agent = tools.plugin(agentKey);
      // A check that this host cannot even start must not be recorded as failed.
      if (!agent.canReach(task.repository)) {
        const restic = await agent.open(name, optionsOf(context));
        await restic.run(['cat', 'config', '--no-lock'], optionsOf(context));
      }
      const readPercent = readData ? 100 : checkPercent;
      reportStep(context, `checking repository ${name}`);
      await agent.check(task, readPercent, optionsOf(context));
      return { repository: name, host: selfHost(nodeOf(context)).name, readPercent };
    }),
  ];
}

/** Waits briefly, because the host that forwarded the call may have a newer plan. */
function findTask(
  context: OperationContext,
  matches: (task: Task) => boolean,
  error: ClusterError,
) {
  const check = (): Task | null => tasksOf(nodeOf(context)).find(matches) ?? null;
  return pollUntil(context, { timeoutMs: planWaitMs, check, timedOut: () => error });
}

function checkTask(context: OperationContext, env: string | undefined, name: string) {
  const error = nodeOf(context, { env }).envView().repositories.has(name)
    ? failure('other', `repository ${name} is not deployed yet`, 'run `trellis plan`')
    : notFound('repository', name);
  return findTask(context, (one) => one.kind === 'check' && one.repository.name === name, error);
}

function refusal(storage: string, reason: string, todo: string): ClusterError {
  return failure('other', `storage ${storage} ${reason}`, todo);
}

async function run(
  context: OperationContext,
  tools: HostTools,
  given: ParamsOf<(typeof commands)['backup run']>,
): Promise<BackupResult> {
  const node = nodeOf(context, given);
  const name = given.storage;
  if (!given.here) {
    const storage = findStorage(node, name);
    if (storage.backup === undefined)
      throw refusal(
        name,
        'has no backup settings',
        'add `backup: { repository: NAME }` to it, or to `x-trellis` in its Compose file',
      );
    if (isAwaitingRestore(storage))
      throw refusal(name, 'is waiting for its data', `run \`trellis backup restore ${name}\``);
  }
  const undeployed = refusal(
    name,
    'has backup settings that are not deployed',
    'run `trellis plan`',
  );
  const task = await findTask(
    context,
    (t) => t.kind === 'backup' && t.storage.name === name,
    undeployed,
  );
  if (task.kind === 'check' || !given.here) {
    const hosts = backupHosts(node, task.storage!, identityOf(node, task.repository));
    if (hosts.length === 0)
      throw refusal(name, 'is not active on any online host', 'see `trellis storage ls`');
    const call = callOf('backup/run', { storage: name });
    return await callInTurn(context, call, hosts).catch((error: unknown) => {
      if (!isElsewhere(error)) throw error;
      throw unavailable(task.repository, identityOf(node, task.repository), hosts, task.storage);
    });
  }
  const host = selfHost(node);
  reportStep(context, `backing up ${name} on ${host.name}`);
  const made = await tools.plugin(agentKey).backUp(task, optionsOf(context));
  const { isExclusive, isShared } = task.storage;
  const others = primariesOf(node, task.storage).flatMap((one) =>
    one.id === host.id ? [] : one.name,
  );
  const warnings = [...made.warnings];
  if (!isExclusive && isShared !== true && others.length > 0)
    warnings.push(`the separate files of ${name} on ${listed(others)} are not backed up`);
  if (made.source === 'live')
    warnings.push(
      `${name} has no snapshots, so files that changed during the backup may be inconsistent; back up a dump of any database in it`,
    );
  return { ...made, host: host.name, warnings };
}

async function resume(
  context: OperationContext,
  tools: HostTools,
  given: ParamsOf<(typeof commands)['backup resume']>,
): Promise<ResumeResult> {
  const node = nodeOf(context, given);
  const storage = findStorage(node, given.storage);
  const { name } = storage;
  const host = given.here ? selfHost(node) : backupHostsOf(node, storage)[0];
  if (host === undefined)
    throw refusal(name, 'is not active on any online host', 'see `trellis storage ls`');
  if (host.id !== node.self.host) {
    const params = { storage: name, dryRun: given.dryRun, here: true };
    return await runOn(context, host, callOf('backup/resume', params));
  }
  const pause = pauseOf(node, storage);
  if (pause === null)
    throw failure('other', `the backups of ${name} are not paused`, 'see `trellis repository ls`');
  const plan = [
    pauseMessage(name, pause).text,
    'resume them, so that the next backup of the current data becomes the latest',
    pause === 'otherStorage'
      ? 'keep the backups of the earlier storage until you remove them with `restic forget`'
      : 'let the retention remove the earlier backups over time',
  ];
  if (given.dryRun) return { storage: name, plan };
  await tools.plugin(agentKey).confirm(storage);
  return { storage: name };
}

async function list(
  context: OperationContext,
  tools: HostTools,
  listings: ListingQueue,
  given: ParamsOf<(typeof commands)['backup ls']>,
): Promise<BackupList> {
  const node = nodeOf(context, given);
  const { storage, repository } = given;
  const ask = (name: string): Promise<BackupList> =>
    callWithRepository(
      context,
      callOf('backup/ls', { storage, repository: name }),
      identityOf(node, deployedRepository(node, name)),
    );
  if (repository !== undefined) {
    await checkTask(context, given.env, repository);
    if (!given.here) return await ask(repository);
    const [actions, options] = [await loadActions(), optionsOf(context)];
    const all = await listings.run(repository, async () =>
      actions.list(await tools.plugin(agentKey).open(repository, options), node, options),
    );
    const backups = all.filter((one) => storage === undefined || one.storage === storage);
    return { backups, unreadable: [] };
  }
  const lists = await Promise.all(
    [...new Set(tasksOf(node).map((task) => task.repository.name))].map((name) =>
      ask(name).catch((error: unknown) => ({
        backups: [],
        unreadable: [{ repository: name, reason: reasonOf(error) }],
      })),
    ),
  );
  return {
    backups: lists.flatMap((one) => one.backups).toSorted((a, b) => b.at.localeCompare(a.at)),
    unreadable: lists.flatMap((one) => one.unreadable),
  };
}
