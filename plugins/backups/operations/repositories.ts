/** `trellis repository …`. */
import { z } from 'zod';
import { defaultSchedule } from '../../../crdt/kinds/backup.ts';
import { fitsParts } from '../../../crdt/kinds/group.ts';
import { tableOf } from '../../../crdt/kinds/kinds.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { RepositoryRow, TaskStatus } from '../answers.ts';
import commands from '../commands.ts';
import { initialize, initializeHere, presenceHere } from './initialize.ts';
import { failure } from '../restic/errors.ts';
import {
  combinationError,
  repositoriesMax,
  type Repository,
  type RepositorySpec,
} from '../schema/kind.ts';
import { hostKeyError, isDirectory, locationError } from '../schema/location.ts';
import { identityOf, taskStates } from '../tasks/status.ts';
import { creationPuts } from '../../storage/service.ts';
import { removalPuts } from '../../../daemon/operations/desired/remove-objects.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { tryDocument } from '../../../daemon/operations/edit-document.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

const specSchema = z
  .record(z.string(), z.unknown())
  .refine((spec) => fitsParts(tableOf('repository').fields, spec), 'is not a repository')
  .optional();

export function repositoryOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['repository ls'], (context, given) =>
      rowsOf(nodeOf(context, given), context.clock.wallMs()),
    ),
    handle(commands['repository add'], add),
    handle(commands['repository init'], {
      // `repository add` passes a repository that is not in the configuration yet.
      params: { spec: specSchema },
      run: (context, given) => {
        nodeOf(context, given);
        return given.here ? initializeHere(context, tools, given) : initialize(context, given);
      },
    }),
    handle(commands['repository identify'], {
      params: { spec: specSchema },
      run: (context, given) => presenceHere(context, tools, given),
    }),
    handle(commands['repository rm'], (context, given) => {
      const view = nodeOf(context, given).envView();
      const known = editable(view, given.name);
      const puts = removalPuts(view, 'repository', given.name);
      const users = [...view.storage.values()].filter(
        (one) => one.backup?.repository === given.name,
      );
      const reason = `repository ${given.name} is used by storage ${listed(users.map((one) => one.name))}`;
      if (users.length > 0) throw failure('other', reason, 'change its `backup` field first');
      const message = `remove repository ${given.name}`;
      const actions = [
        `${message}; its backups are not deleted, and can be read only with the password in secret ${known!.passwordSecret}`,
      ];
      return editAndPlan(context, { ...given, actions }, { message, puts });
    }),
  ];
}

/** Finds a repository. Throws CONFLICT if a file declares it. */
function editable({ repositories }: EnvView, name: string): Repository | undefined {
  const known = repositories.get(name);
  if (known === undefined || known.source === commandSource) return known;
  const todo = 'change or delete it in that file, and run `trellis apply --prune`';
  throw failure('other', `repository ${name} belongs to ${known.source}`, todo);
}

type AddParams = ParamsOf<(typeof commands)['repository add']>;

function specOf(node: NodeApi, given: AddParams): RepositorySpec {
  const { name, url, passwordSecret, credentialsSecret } = given;
  // A line from a .pub file ends with a comment.
  const hostKey = given.hostKey?.trim().split(/\s+/).slice(0, 2).join(' ');
  const spec = {
    name,
    url,
    passwordSecret,
    ...(credentialsSecret !== undefined && { credentialsSecret }),
    ...(hostKey !== undefined && { hostKey }),
    hasCluster: given.cluster,
  };
  // The name is not repeated, because it may be a password that was typed in the wrong place.
  const secretError = (secret: string | undefined): string | null =>
    secret === undefined || node.envView().secrets.has(secret)
      ? null
      : 'must name a secret that you have created with `trellis secret put`';
  const errors = {
    URL: locationError(url),
    '--host-key': hostKey === undefined ? null : hostKeyError(hostKey),
    '--password-secret': secretError(passwordSecret),
    '--credentials-secret': secretError(credentialsSecret),
  };
  const reason =
    Object.entries(errors)
      .find(([, error]) => error !== null)
      ?.join(' ') ?? combinationError(spec);
  if (reason !== null) throw invalid(reason);
  return spec;
}

async function add(context: OperationContext, given: AddParams) {
  const node = nodeOf(context, given);
  const spec = specOf(node, given);
  const { name } = spec;
  const { repositories } = node.envView();
  const known = editable(node.envView(), name);
  if (known !== undefined && known.url !== spec.url)
    throw failure('other', `repository ${name} already exists at ${known.url}`, 'use another name');
  if (known === undefined && repositories.size >= repositoriesMax)
    throw failure('other', `the limit is ${repositoriesMax} repositories`, 'remove one first');
  const object = known?.id ?? objectIds(context, node)('repository', name);
  const puts = creationPuts('repository', object, { ...spec, source: commandSource });
  const edit = { message: `${known === undefined ? 'add' : 'change'} repository ${name}`, puts };
  if (given.dryRun) return await editAndPlan(context, given, edit);
  // Check the feature level and the permissions before anything is created.
  tryDocument(context, edit);
  const params = { name, spec: { ...known, ...spec } };
  const repository = await initialize(context, params);
  return { ...(await editAndPlan(context, given, edit)), repository };
}

function rowsOf(node: NodeApi, nowMs: number): readonly RepositoryRow[] {
  const states = taskStates(node, nowMs);
  const statusOf = ({ state, lastGoodAt, error }: TaskStatus) => ({ state, lastGoodAt, error });
  const rows = states.flatMap((check) => {
    if (check.task.kind !== 'check') return [];
    const { name, url, hasCluster, source } = check.task.repository;
    const storage = states.flatMap(({ task, dueMs, pause, ...status }) => {
      if (task.kind !== 'backup' || task.repository.name !== name) return [];
      const { schedule = defaultSchedule } = task.storage.backup!;
      const nextAt = dueMs === null ? null : new Date(dueMs).toISOString();
      const isLive = task.storage.driver === 'local';
      const row = { name: task.storage.name, schedule, isLive, nextAt, ...statusOf(status) };
      return pause === null ? row : { ...row, isPaused: true as const };
    });
    storage.sort((a, b) => a.name.localeCompare(b.name));
    const { chosen, holders, lacking } = identityOf(node, check.task.repository);
    const identity = {
      ...(chosen.repositoryId !== '' && { id: chosen.repositoryId }),
      ...(isDirectory({ url }) && { hosts: holders.map(({ host }) => host.name).toSorted() }),
      ...(holders.length === 0 && lacking.length > 0 && check.obstacle && { isMissing: true }),
    };
    return { name, url, hasCluster, source, ...identity, check: statusOf(check), storage };
  });
  return rows.toSorted((a, b) => a.name.localeCompare(b.name));
}
