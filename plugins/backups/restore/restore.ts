/** `trellis backup restore`: finds the backup and the host, and creates and initializes the storage if necessary. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import {
  primariesOf,
  stopStartCommands,
  usersOf,
  type KeptData,
  creationPuts,
} from '../../storage/service.ts';
import type { BackupRow } from '../answers.ts';
import { failure } from '../restic/errors.ts';
import { deployedRepository, taskStates } from '../tasks/status.ts';
import {
  assertLatest,
  chooseBackup,
  findTarget,
  newStorage,
  ownerOf,
  type Target,
} from './target.ts';
import type { RestoreAnswer, restoreCommands } from './commands.ts';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { servicesOn } from '../../../daemon/health/state/replicas.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { replacedDataWarnings } from '../../../daemon/plan/explain/project-users.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';

export async function restore(
  context: OperationContext,
  given: ParamsOf<(typeof restoreCommands)['backup restore']>,
): Promise<RestoreAnswer> {
  const node = nodeOf(context, given);
  const name = given.as ?? given.name;
  const known = node.envView().storage.get(name);
  const isNew = known === undefined;
  if (isNew && given.as === undefined)
    refuse(
      `storage ${name} does not exist`,
      `check the name with \`trellis backup ls\`, and add \`--as ${name}\` to create it`,
    );
  const spec = isNew ? newStorage(node, name, given) : null;
  const storage = known ?? ({ ...spec, id: objectIds(context, node)('storage', name) } as Storage);
  // Listing the backups can take a while, so refuse what cannot work first.
  ownerOf(node, storage, given.on);
  const schedule = taskStates(node, context.clock.wallMs()).find(
    ({ task }) =>
      task.kind === 'backup' &&
      task.storage.name === given.name &&
      task.repository.name === (given.repository ?? task.repository.name),
  );
  const listing = callOf('backup/ls', { storage: given.name, repository: given.repository });
  const list = await context.remote(node.self.host, listing);
  const backup = chooseBackup(list, given.name, given.from);
  if (given.from === 'latest' && schedule !== undefined) assertLatest(backup, schedule);
  const target = findTarget(node, storage, deployedRepository(node, backup.repository), given.on);
  const { host, movesFrom } = target;
  const answer = { name, host: host.name, path: storage.path, backup, isNew };
  const warnings = replacedDataWarnings(node.envView(), storage);
  if (given.dryRun) {
    if (movesFrom !== undefined)
      await context.remote(
        node.self.host,
        callOf('lease/switch', { name, to: host.name, dryRun: true }),
      );
    const plan = planOf(node, storage, { ...target, isNew }, backup);
    return { ...answer, undo: [], discard: null, plan: [...plan, ...warnings] };
  }
  for (const text of warnings) context.progress(warningMark + text);
  if (spec !== null) {
    const puts = creationPuts('storage', storage.id, spec);
    const message = `create storage ${name} for backup ${backup.id}`;
    await editAndPlan(context, { wait: true, timeoutMs: 120_000 }, { message, puts });
  }
  const { repository, id, root } = backup;
  if (movesFrom !== undefined) await move(context, storage, host, repository);
  const params = { name, repository, id, root: root ?? undefined };
  const kept = await runOn(context, host, callOf('backup/download', params));
  if (target.isInitial)
    await context.remote(node.self.host, callOf('storage/begin', { name, on: host.id }));
  return { ...answer, ...undoOf(node, storage, host.name, kept) };
}

async function move(
  context: OperationContext,
  storage: Storage,
  host: HostView,
  repository: string,
): Promise<void> {
  const node = nodeOf(context);
  const { name } = storage;
  const hasMoved = (): boolean => primariesOf(node, storage)[0]?.id === host.id;
  context.progress(`moving ${name} to ${host.name}, which has repository ${repository}`);
  // Services that fail on their current data are a reason to restore it, so do not wait for them.
  await context.remote(
    node.self.host,
    callOf('lease/switch', { name, to: host.name, noWait: true }),
  );
  await pollUntil(context, {
    timeoutMs: undefined,
    check: () => hasMoved() || null,
    timedOut: () =>
      failure(
        'other',
        `${name} has not become active on ${host.name}`,
        'see `trellis status`, and try again',
      ),
  });
}

function planOf(
  node: NodeApi,
  storage: Storage,
  { host, isInitial, isNew, movesFrom }: Target & { readonly isNew: boolean },
  backup: BackupRow,
): readonly string[] {
  const { name, path } = storage;
  const origin = backup.isOwn
    ? ''
    : `, made by cluster ${backup.cluster.slice(0, 8)}/${backup.env}`;
  const what = `backup ${backup.id} of ${backup.storage} (${utcSecond(Date.parse(backup.at))}${origin})`;
  const services = listed(servicesOn(node, storage));
  if (isInitial)
    return [
      `${isNew ? 'create' : 'initialize'} storage ${name} in ${path} on ${host.name} with ${what}`,
      ...(services === '' ? [] : [`start ${services}`]),
    ];
  const move = `move ${name} from ${movesFrom?.name} to ${host.name}, which has repository ${backup.repository}`;
  return [
    ...(movesFrom === undefined ? [] : [move]),
    `replace the data of ${name} on ${host.name} with ${what}`,
    'keep the current data, so that the restore can be undone',
    ...(services === '' || !storage.isExclusive ? [] : [`restart ${services} after the download`]),
  ];
}

function undoOf(
  node: NodeApi,
  storage: Storage,
  host: string,
  { snapshot, quarantined }: KeptData,
): Pick<RestoreAnswer, 'undo' | 'discard'> {
  const { name } = storage;
  if (snapshot !== undefined)
    return {
      undo: [`trellis storage rollback ${name} --to ${snapshot}`],
      discard: `trellis storage snapshot ${name} --rm ${snapshot}`,
    };
  if (quarantined === undefined) return { undo: [], discard: null };
  const [stops, starts] = stopStartCommands(node, name, usersOf(node, storage));
  const which = `${name} ${quarantined} --host ${host}`;
  return {
    undo: [...stops, `trellis storage restore ${which}`, ...starts],
    discard: `trellis storage discard ${which}`,
  };
}
