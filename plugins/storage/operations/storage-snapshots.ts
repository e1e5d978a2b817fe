/** `trellis storage snapshots`, `snapshot` and `rollback`. With `here`, an operation acts on this host's snapshots only. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { ListedSnapshot } from '../host/btrfs/replicator.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { findSnapshot, listSnapshots, snapshotRow } from './snapshot-list.ts';
import type { RollbackAnswer, SnapshotAnswer, SnapshotRow } from './storage-answers.ts';
import { withPluginError, type StorageParams } from './storage-plugin.ts';
import { replicateReplaced } from '../service.ts';
import { assertVolumesMatch } from '../unmounted-volumes.ts';
import { Subvolumes } from '../host/btrfs/subvolumes.ts';
import { withRestart } from './restarts.ts';
import { storageKey } from '../host/running-storage.ts';
import commands from '../commands.ts';
import { snapshotId } from '../host/btrfs/snapshots.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { leaseWorld } from '../../../daemon/operations/leases/lease-commands.ts';
import {
  assertReplicated,
  findStorage,
  methodIn,
  reportsOn,
  requirePrimary,
  servicesOn,
} from '../../../daemon/health/state/replicas.ts';
import { replacedDataWarnings } from '../../../daemon/plan/explain/project-users.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';

const nextSnapshotWaitMs = 10_000;

export function snapshotOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['storage snapshots'], async (context, given) => {
      const list = await listSnapshots(context, tools, storageOf(context, given), given.here);
      const snapshots = list.snapshots.filter((one) => given.all || one.reason !== 'replication');
      return { ...list, snapshots };
    }),
    handle(commands['storage snapshot'], (context, given) =>
      given.rm === undefined ? take(context, tools, given) : remove(context, tools, given),
    ),
    handle(commands['storage rollback'], (context, given) => rollBack(context, tools, given)),
  ];
}

/** Finds a storage by name, and throws unless it is replicated with snapshots. */
function storageOf(
  context: OperationContext,
  given: { readonly env?: string | undefined; readonly name: string },
): Storage {
  const node = nodeOf(context, given);
  const storage = findStorage(node, given.name);
  assertReplicated(storage);
  if (methodIn(reportsOn(node, storage)) !== 'rsync') return storage;
  refuse(
    `storage ${storage.name} is replicated with rsync, which keeps no snapshots`,
    `run \`trellis storage convert ${storage.name}\` first`,
  );
}

function primaryFor(context: OperationContext, storage: Storage, isHere: boolean): HostView {
  return isHere ? selfHost(nodeOf(context)) : requirePrimary(leaseWorld(context, {}), storage);
}

async function take(
  context: OperationContext,
  tools: HostTools,
  given: StorageParams<'storage snapshot'>,
): Promise<SnapshotAnswer> {
  const storage = storageOf(context, given);
  const { name, label } = given;
  const primary = primaryFor(context, storage, given.here);
  if (given.dryRun) return { name, plan: [`take a snapshot of ${name} on ${primary.name}`] };
  if (primary.id !== nodeOf(context).self.host)
    return await runOn(context, primary, callOf('storage/snapshot', { name, label, here: true }));
  const taking = tools.plugin(storageKey).takeSnapshot(storage.id, label ?? '');
  const taken = await withPluginError(`take a snapshot of ${name}`, taking);
  return { name, snapshot: snapshotRow({ ...taken, reason: 'manual' }, primary.name) };
}

async function remove(
  context: OperationContext,
  tools: HostTools,
  given: StorageParams<'storage snapshot'>,
): Promise<SnapshotAnswer> {
  const { name, label, rm = '' } = given;
  if (label !== undefined)
    throw new ClusterError('USAGE', {
      reason: 'specify either a label or --rm',
      command: 'storage snapshot',
    });
  const node = nodeOf(context, given);
  const storage = storageOf(context, given);
  const primary = primaryFor(context, storage, given.here);
  const list = await listSnapshots(context, tools, storage, given.here);
  const snapshot = findSnapshot(list, rm);
  const unreachable = [...list.unreachable];
  if (given.dryRun)
    return { name, snapshot, plan: [`permanently delete ${describe(snapshot)} of ${name}`] };
  const removeOn = async (host: HostView): Promise<void> => {
    if (host.id === node.self.host) return await removeHere(context, tools, storage, snapshot.id);
    await runOn(context, host, callOf('storage/snapshot', { name, rm: snapshot.id, here: true }));
  };
  // Delete the snapshot on the primary first, because the primary could otherwise send it to a standby again.
  assertAnswered(primary, unreachable);
  const hosts: string[] = snapshot.hosts.filter((host) => host === primary.name);
  if (hosts.length > 0) await removeOn(primary);
  for (const host of snapshot.hosts.filter((one) => one !== primary.name)) {
    try {
      await removeOn(findHost(node, host));
      hosts.push(host);
    } catch (error) {
      unreachable.push({ host, reason: `failed (${reasonOf(error)})` });
    }
  }
  return { name, snapshot: { ...snapshot, hosts }, unreachable };
}

async function removeHere(
  context: OperationContext,
  tools: HostTools,
  storage: Storage,
  id: string,
): Promise<void> {
  const plugin = tools.plugin(storageKey);
  const { name } = localSnapshot(tools, storage, id);
  // A standby uses its newest snapshot as its replica. If that is the one to delete, first wait for the next snapshot
  // to arrive from the primary.
  if (plugin.facts().storage.find((row) => row.id === storage.id)?.state !== 'active')
    await pollUntil(context, {
      timeoutMs: nextSnapshotWaitMs,
      check: () => (plugin.snapshots(storage.id).at(-1)?.name === name ? null : true),
      timedOut: () =>
        new ClusterError('CONFLICT', {
          reason: 'a standby host still uses the snapshot as its replica',
          todo: 'wait until the host has caught up',
        }),
    });
  await withPluginError(`delete snapshot ${id}`, plugin.removeSnapshot(storage.id, name));
}

async function rollBack(
  context: OperationContext,
  tools: HostTools,
  given: StorageParams<'storage rollback'>,
): Promise<RollbackAnswer> {
  const node = nodeOf(context, given);
  const { name } = given;
  const storage = storageOf(context, given);
  const primary = primaryFor(context, storage, given.here);
  const list = await listSnapshots(context, tools, storage, given.here);
  assertAnswered(primary, list.unreachable);
  // Skip temporary replication snapshots that exist only on a standby. They are about to expire, and rolling back to
  // one would require moving the storage to that host.
  const snapshots = list.snapshots.filter(
    ({ id, reason, hosts }) =>
      reason !== 'replication' || id === given.to || hosts.includes(primary.name),
  );
  const snapshot = findSnapshot({ ...list, snapshots }, given.to, context.clock.wallMs());
  if (!snapshot.hosts.includes(primary.name))
    refuse(
      `${name} is active on ${primary.name}, but ${describe(snapshot)} exists only on ${listed(snapshot.hosts)}`,
      `run \`trellis lease switch ${name} --to ${snapshot.hosts[0] ?? ''}\` first`,
    );
  const answer = { name, host: primary.name, snapshot };
  const services = servicesOn(node, storage);
  const warnings = replacedDataWarnings(node.envView(), storage);
  if (given.dryRun) {
    const plan = [
      `replace the data of ${name} on ${primary.name} with ${describe(snapshot)}`,
      'keep the current data as a snapshot',
      ...(services.length === 0 ? [] : [`stop ${listed(services)} during the rollback`]),
      ...warnings,
    ];
    return { ...answer, plan };
  }
  if (!given.here) for (const text of warnings) context.progress(warningMark + text);
  if (primary.id !== node.self.host) {
    const params = { name, to: snapshot.id, here: true };
    const done = await runOn(context, primary, callOf('storage/rollback', params));
    return { ...done, snapshot };
  }
  const target = localSnapshot(tools, storage, snapshot.id);
  const directory = (await Subvolumes.find(storage.path))?.filesOf(target.name);
  if (directory !== undefined)
    await assertVolumesMatch(node.envView(), name, { directory, title: describe(snapshot) });
  context.progress(`stopping the services of ${name} and rolling back`);
  const before = await withRestart(context, { storage, host: primary }, () =>
    withPluginError(
      `roll back ${name}`,
      tools.plugin(storageKey).rollBack(storage.id, target.name),
    ),
  );
  const text = `rolled ${name} back to ${describe(snapshot)}`;
  node.emit({ kind: 'storage.restored', severity: 'info', text });
  await replicateReplaced(context, tools, storage);
  return { ...answer, undo: snapshotId(before) };
}

function localSnapshot(tools: HostTools, storage: Storage, id: string): ListedSnapshot {
  const all = tools.plugin(storageKey).snapshots(storage.id);
  const found = all.find((one) => snapshotId(one) === id);
  if (found !== undefined) return found;
  const list = `trellis storage snapshots ${storage.name}`;
  throw new ClusterError('NOT_FOUND', { kind: 'snapshot', name: id, list });
}

function assertAnswered(primary: HostView, unreachable: SnapshotAnswer['unreachable']): void {
  const silent = unreachable?.find(({ host }) => host === primary.name);
  if (silent === undefined) return;
  const reason = `the primary ${silent.host} ${silent.reason}`;
  refuse(reason, 'try again, or run the command on that host');
}

function describe({ id, label, at }: SnapshotRow): string {
  return `snapshot ${label === '' ? id : label} (${at.slice(0, 19).replace('T', ' ')} UTC)`;
}
