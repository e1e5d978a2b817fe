/** Decides which backup to restore, and which storage and host receive it. */
import type { StorageSpec } from '../../../crdt/kinds/storage.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { refuse, ClusterError } from '../../../daemon/base/errors.ts';
import {
  assertMayInitialize,
  awaitingStorage,
  backupHostsOf,
  primariesOf,
  stopStartCommands,
  usersOf,
} from '../../storage/service.ts';
import type { BackupList, BackupRow } from '../answers.ts';
import type { Repository } from '../schema/kind.ts';
import { isDirectory } from '../schema/location.ts';
import { lacks, unavailable, type Identity } from '../tasks/identity.ts';
import { identityOf, type TaskState } from '../tasks/status.ts';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { notFound } from '../../../daemon/base/only-match.ts';

export interface Target {
  readonly host: HostView;
  /** True if the storage has no primary, and is initialized on the host after the download. */
  readonly isInitial: boolean;
  /** The primary, if the storage must first move to `host`, because only that one has the repository. */
  readonly movesFrom?: HostView;
}

/** Defines the storage for `--as`, with the settings of the one that was backed up. */
export function newStorage(
  node: NodeApi,
  name: string,
  given: { readonly name: string; readonly role?: string | undefined },
): StorageSpec {
  const { storage } = node.envView();
  const roles = new Set(envMembers(node).flatMap((host) => host.roles));
  const source = storage.get(given.name);
  const role = given.role ?? source?.role ?? (roles.size === 1 ? [...roles][0] : undefined);
  if (role === undefined) refuse(`the new storage ${name} needs a role`, 'name one with --role');
  const { driver = 'sync', isExclusive = true, replication } = source ?? {};
  const spec = awaitingStorage(node, name, role);
  const { path } = spec;
  const other = [...storage.values()].find((one) => one.path === path);
  if (other !== undefined) refuse(`storage ${other.name} uses ${path}`, 'choose another name');
  return { ...spec, driver, isExclusive, ...(replication && { replication }) };
}

/** Chooses a host that has both the storage and the repository, or can get the storage. */
export function findTarget(
  node: NodeApi,
  storage: Storage,
  repository: Repository,
  on: string | undefined,
): Target {
  const identity = identityOf(node, repository);
  const target = ownerOf(node, storage, on, identity);
  // Every host can reach a server, and the download checks which repository is there.
  if (!isDirectory(repository) || !lacks(identity, target.host.id)) return target;
  const host = backupHostsOf(node, storage).find(({ id }) => !lacks(identity, id));
  if (host === undefined || !storage.isExclusive || on !== undefined)
    throw unavailable(repository, identity, [target.host], storage);
  return { host, isInitial: false, movesFrom: target.host };
}

/** Returns the primary, or the host that is to become the first one. */
export function ownerOf(
  node: NodeApi,
  storage: Storage,
  on: string | undefined,
  identity?: Identity,
): Target {
  const named = on === undefined ? undefined : findHost(node, on);
  const { name } = storage;
  assertReplaceable(node, storage);
  const primaries = primariesOf(node, storage);
  const names = primaries.map((one) => one.name).join(' and ');
  if (primaries.length > 0) {
    const [host, other] = primaries.filter(({ id }) => named === undefined || id === named.id);
    if (host === undefined || other !== undefined)
      refuse(`the data of ${name} is on ${names}`, 'name the host that has it with --on');
    return { host, isInitial: false };
  }
  if (named === undefined && !isAwaitingRestore(storage))
    refuse(
      `storage ${name} is not active on any online host`,
      'see `trellis storage ls`; if its host is gone, choose another one with --on',
    );
  const host = named ?? initialHost(node, storage.role, identity);
  assertMayInitialize(node, storage, host);
  return { host, isInitial: true };
}

/** Returns an online host of the role, preferably one that has the repository, and then this one. */
function initialHost(node: NodeApi, role: string, identity?: Identity): HostView {
  const hosts = envMembers(node).filter(
    (one) => one.roles.includes(role) && one.liveness === 'alive',
  );
  const able = hosts.filter(({ id }) => identity === undefined || !lacks(identity, id));
  const host = able.find(({ id }) => id === node.self.host) ?? able[0] ?? hosts[0];
  return (
    host ??
    refuse(`no online host has role ${role}`, `run \`trellis role add ${role} --host HOST\``)
  );
}

/** Trellis can stop and start the services of a storage only through its lease. */
export function assertReplaceable(node: NodeApi, storage: Storage): void {
  const { name } = storage;
  if (storage.isShared === true)
    refuse(`shared storage ${name} cannot be restored in place`, 'use --as, and copy the files');
  if (storage.isExclusive || isAwaitingRestore(storage)) return;
  const [stops, starts] = stopStartCommands(node, name, usersOf(node, storage));
  if (stops.length > 0)
    refuse(
      `${name} is in use and not exclusive, so its services cannot be stopped automatically`,
      `run \`${stops.join(' && ')}\`, restore it, and run \`${starts.join(' && ')}\``,
    );
}

/** `from` is an ID or `latest`, which prefers this cluster's own backups and never guesses among other clusters. */
export function chooseBackup(list: BackupList, name: string, from: string): BackupRow {
  const backups = list.backups.filter(({ storage }) => storage === name);
  const named = backups.find(({ id }) => from.startsWith(id));
  if (named !== undefined) return named;
  const [unreadable] = list.unreadable;
  // That repository may have the named backup, or a newer one.
  if (unreadable !== undefined)
    refuse(
      `cannot list the backups in ${unreadable.repository}: ${unreadable.reason}`,
      'fix that, or name another repository with --repository',
    );
  const [newest] = backups;
  if (from !== 'latest' || newest === undefined) throw notFound('backup', `${from} of ${name}`);
  const own = backups.find(({ isOwn }) => isOwn);
  if (own !== undefined) return own;
  const sources = Map.groupBy(backups, ({ cluster, env }) => `${cluster.slice(0, 8)}/${env}`);
  if (sources.size === 1) return newest;
  const choices = [...sources].map(
    ([source, [row = newest]]) =>
      `--from ${row.id} (${utcSecond(Date.parse(row.at))}, cluster ${source})`,
  );
  throw new ClusterError('AMBIGUOUS', { name: `latest of ${name}`, kind: 'backup', choices });
}

/** Refuses a `latest` that is older than the last good backup, as in an outdated copy of the repository. */
export function assertLatest(backup: BackupRow, { task, goodMs }: TaskState): void {
  const atMs = Date.parse(backup.at);
  if (atMs >= Math.floor(goodMs)) return;
  refuse(
    `the last good backup of ${backup.storage}, from ${utcSecond(goodMs)}, is not in repository ${task.repository.name}; the newest one that was found is from ${utcSecond(atMs)}`,
    `see \`trellis findings\` and check where the repository is, or restore the older backup with \`--from ${backup.id}\``,
  );
}
