/** `trellis storage move`: moves a storage's files to another directory on their host. */
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type Operation } from '../../../daemon/operations/operation.ts';
import commands from '../commands.ts';
import { storageKey } from '../host/running-storage.ts';
import { stopStartCommands, usersOf } from '../service.ts';
import { withRestart } from './restarts.ts';
import type { StorageMoveAnswer } from './storage-answers.ts';
import { withPluginError } from './storage-plugin.ts';
import { isAllowedPath } from '../../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import { findStorage, reportsOn } from '../../../daemon/health/state/replicas.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { forbidden } from '../../../daemon/operations/environments/access.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export function moveOperation(tools: HostTools): Operation {
  return handle(commands['storage move'], async (context, given): Promise<StorageMoveAnswer> => {
    const node = nodeOf(context, given);
    const { name, to, dryRun } = given;
    const storage = findStorage(node, name);
    assertMovable(node, storage);
    const host = given.here ? selfHost(node) : hostOf(node, storage, given.host);
    if (host.id !== node.self.host)
      return await runOn(context, host, callOf('storage/move', { name, to, dryRun, here: true }));
    const real = await resolveLinks(to);
    if (
      context.isAdmin !== true &&
      to !== storage.path &&
      !isAllowedPath(real, node.envView().allowedPaths)
    )
      throw forbidden(context, `move data to ${to}, which is outside paths.allow`);
    const onStep = (text: string): void => context.progress(text);
    const options = { dryRun, signal: context.signal, onStep };
    const work = () =>
      withPluginError(`move ${name}`, tools.plugin(storageKey).move(storage.id, to, options));
    const paths = await (dryRun ? work() : withRestart(context, { storage, host }, work));
    const moved = { name, host: host.name, ...paths };
    const plan = [
      `copy ${moved.from} on ${host.name} to ${moved.to}, and keep the previous files`,
      ...(storage.isExclusive ? ['stop its services for the final copy and its verification'] : []),
      `make ${storage.path} on ${host.name} lead to the copy`,
    ];
    return dryRun ? { ...moved, plan } : moved;
  });
}

function assertMovable(node: NodeApi, storage: Storage): void {
  const { name, isShared, isExclusive } = storage;
  if (storage.driver === 'iscsi')
    refuse(
      `storage ${name} is an iSCSI volume, whose data is in pools`,
      'move its copies with `trellis pool rm`',
    );
  if (isShared === true)
    refuse(
      `storage ${name} is shared by all hosts`,
      'stop its services, copy its files, and change its `path`',
    );
  // Only services under the storage's lease can be stopped for the move.
  const users = isExclusive ? [] : usersOf(node, storage);
  if (users.length === 0) return;
  const [stops] = stopStartCommands(node, name, users);
  refuse(
    `storage ${name} is not exclusive, so its services must be stopped for the move`,
    `run ${stops.map((stop) => `\`${stop}\``).join(', ')} first`,
  );
}

function hostOf(node: NodeApi, storage: Storage, named: string | undefined): HostView {
  if (named !== undefined) return findHost(node, named);
  const reports = reportsOn(node, storage);
  const active = reports.filter(({ row }) => row?.state === 'active');
  const newest = Math.max(1, ...reports.map(({ row }) => row?.use ?? 0));
  const [found, other] =
    active.length > 0 ? active : reports.filter(({ row }) => row?.use === newest);
  if (found !== undefined && other === undefined) return found.host;
  refuse(`storage ${storage.name} is not in use on exactly one host`, 'choose a host with --host');
}
