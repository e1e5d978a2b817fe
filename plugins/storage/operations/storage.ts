/**
 * `trellis storage …`: shows where each storage is active and how far behind its replicas are, initializes storage from
 * one host's files, and manages quarantined data.
 */
import {
  escapesThroughLink,
  isAllowedPath,
  needsAdmin,
} from '../../../crdt/privileges/host-paths.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { beginLeaf } from '../../../crdt/kinds/storage.ts';
import { storagePathProblem } from '../../../crdt/storage-path.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { quarantineOperations } from './storage-quarantine.ts';
import { quarantineReadOperations } from './quarantine-read.ts';
import { cloneOperation } from './storage-clone.ts';
import { verifyOperation } from './storage-verify.ts';
import { convertOperation } from './storage-convert.ts';
import { copyOperation } from './storage-copy.ts';
import { moveOperation } from './storage-move.ts';
import { storageRows } from './storage-rows.ts';
import { snapshotOperations } from './storage-snapshots.ts';
import commands from '../commands.ts';
import { storageKey } from '../host/running-storage.ts';
import type { StorageParams } from './storage-plugin.ts';
import { diskProblemAt } from '../host/storage-paths.ts';
import { inspectPath } from '../host/files.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { assertMayInitialize } from '../service.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { storageFactOf, storageFilesOf } from '../../../daemon/exclusive/storage-facts.ts';
import { removeObject } from '../../../daemon/operations/desired/remove-objects.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { forbidden } from '../../../daemon/operations/environments/access.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import { editAndPlan, refuseUnseen } from '../../../daemon/operations/planning/planning.ts';

export function storageOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['storage ls'], (context, given) => storageRows(leaseWorld(context, given))),
    handle(commands['storage look'], {
      privilege: ({ path }) => (needsAdmin(path) ? `list the system directory ${path}` : null),
      run: async (context, { path }) => {
        const problem = storagePathProblem(path);
        if (problem !== null) throw invalid(`path ${path} ${problem}`);
        const { storage, allowedPaths = [] } = nodeOf(context).envView();
        const isOpen =
          storage.values().some((one) => one.path === path) || isAllowedPath(path, allowedPaths);
        if (
          context.isAdmin !== true &&
          (!isOpen || (await escapesThroughLink(path, resolveLinks, allowedPaths)))
        )
          throw forbidden(context, `list ${path}, which is outside paths.allow`);
        // Read the path directly, because other hosts need the answer even while this host's plugins are starting.
        const diskProblem = await diskProblemAt(path);
        return { ...(await inspectPath(path)), ...(diskProblem !== null && { diskProblem }) };
      },
    }),
    handle(commands['storage init'], (context, given) => initialize(context, tools, given)),
    handle(commands['storage rm'], (context, given) =>
      removeObject(context, given, { kind: 'storage', name: given.name }),
    ),
    ...quarantineOperations(tools),
    ...snapshotOperations(tools),
    ...quarantineReadOperations,
    cloneOperation(tools),
    verifyOperation(tools),
    convertOperation(tools),
    moveOperation(tools),
    copyOperation(tools),
  ];
}

async function initialize(
  context: OperationContext,
  tools: HostTools,
  given: StorageParams<'storage init'>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const storage = findStorage(node, given.name);
  const host = findHost(node, given.on);
  if (storage.driver === 'iscsi') {
    const params = { name: storage.name, host: host.name, dryRun: given.dryRun, env: node.env };
    const call = callOf('pool/accept', params);
    return { hash: null, changed: 0, ...(await context.remote(node.self.host, call)) };
  }
  assertMayInitialize(node, storage, host);
  const actions = initializationPlan(node, storage, host);
  const isHere = host.id === node.self.host;
  // Check the change against the plan that the user saw. A forwarded call has no plan ID, so it skips this check.
  const puts = [beginPut(node, storage, host)];
  refuseUnseen(node, given, puts);
  if (isHere && !given.dryRun) await tools.plugin(storageKey).accept(storage.id);
  // A forwarded call ends here. The host on which the operator is logged in writes the configuration change.
  if (given.here) return { hash: null, changed: 0, plan: actions };
  if (!isHere && !given.dryRun) {
    const call = { name: storage.name, on: host.name, here: true };
    await runOn(context, host, callOf('storage/begin', call));
  }
  return editAndPlan(
    context,
    { ...given, actions },
    { message: `initialize storage ${storage.name} on ${host.name}`, puts },
  );
}

/**
 * Builds the field write that makes the storage start from a host's files, by recording that host as the one that used
 * the storage last.
 */
function beginPut(node: NodeApi, storage: Storage, host: HostView): LeafPut {
  const [files] = storageFilesOf(node, [storage]);
  const uses = [
    storage.begin?.use ?? 0,
    files?.use ?? 0,
    ...(files?.hosts ?? []).map(({ use }) => use),
  ];
  const value = beginLeaf({ host: host.id, use: Math.max(...uses) + 1 });
  return { object: storage.id, pointer: '/begin', value };
}

function initializationPlan(node: NodeApi, storage: Storage, host: HostView): readonly string[] {
  const { name, path, id } = storage;
  const reportOf = (one: HostView) =>
    storageFactOf(node, one)?.storage.find((row) => row.id === id);
  const here = reportOf(host)?.hasFiles;
  const with_ =
    here === undefined ? 'any files that exist there' : here ? 'the existing files' : 'no files';
  const followers = [...node.envView().services.values()].filter(({ follows }) => follows === name);
  const who = followers.length === 0 ? name : followers.map((one) => one.name).join(', ');
  const others = node
    .hosts()
    .filter((one) => one.id !== host.id && reportOf(one)?.hasFiles === true)
    .map((one) => `the files in ${path} on ${one.name} are kept but not used`);
  return [`${who} will start on ${host.name} in ${path}, with ${with_}`, ...others];
}
