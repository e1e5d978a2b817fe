/**
 * Chooses the host on which new storage is initialized. One of the hosts may already have files at the storage's path,
 * so the hosts are queried before anything is written. A non-exclusive service starts wherever the plan places it, and
 * starting empty while another host has the data is worse than not starting at all.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import { firstLevel, levelOfPuts } from '../../../crdt/levels.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { beginLeaf } from '../../../crdt/kinds/storage.ts';
import { refuse } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { findHost } from '../find-host.ts';
import type { OperationContext } from '../operation.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { hostNames } from '../../member/host-names.ts';
import type { SettledStorage } from '../../answers/apply.ts';
import { inspectPathOn, withFiles } from './inspect-path.ts';
import { findResumedStorage, type ResumedStorage } from './resumed-storage.ts';
import { storageLease } from '../../exclusive/storage-facts.ts';
import { aliveHosts } from '../../exclusive/members.ts';

export type InitialHosts = ReadonlyMap<string, HostId>;

/**
 * Chooses the initial host for each storage that is new or has a new path. If the operator specified a host (`named`),
 * it is used for all of them. Throws CONFLICT if several hosts have files and the operator has not chosen one.
 */
async function chooseInitialHosts(
  context: OperationContext,
  node: NodeApi,
  views: { readonly before: EnvView; readonly after: EnvView },
  named: string | undefined,
): Promise<InitialHosts> {
  const found = new Map<string, HostId>();
  const fresh = [...views.after.storage.values()].filter(
    ({ name, path, isShared, driver }) =>
      isShared !== true && driver !== 'iscsi' && views.before.storage.get(name)?.path !== path,
  );
  if (named !== undefined) {
    const host = findHost(node, named);
    for (const storage of fresh) {
      await refuseEmpty(context, node, storage, host);
      found.set(storage.name, host.id);
    }
    return found;
  }
  for (const storage of fresh) {
    const count = instancesOf(storage, views.after);
    // No host needs to be chosen for exclusive storage, because its lease is granted only after all hosts have reported
    // their files, or for services that run on every host anyway.
    if (storage.isExclusive || count === null) continue;
    const full = await hostsWithFiles(context, node, storage);
    if (full.length > count) {
      const names = full.map(({ name }) => name).join(' and ');
      refuse(
        `${names} have files in ${storage.path}, where storage ${storage.name} would be initialized`,
        'choose whose files to use with `--init-on HOST`',
      );
    }
    const [only] = full;
    if (only !== undefined && count === 1) found.set(storage.name, only.id);
  }
  return found;
}

/**
 * Rejects a chosen host that has no files while another host does. The operator probably meant that other host, or
 * expected the files to be copied, which initialization does not do.
 */
async function refuseEmpty(
  context: OperationContext,
  node: NodeApi,
  storage: Storage,
  named: HostView,
): Promise<void> {
  const contents = await inspectPathOn(context, named, storage.path);
  if (contents?.hasFiles !== false) return;
  const full = await hostsWithFiles(context, node, storage);
  const [other] = full;
  if (other === undefined) return;
  refuse(
    `${named.name} has no files in ${storage.path}, where storage ${storage.name} would be initialized, but there are files on ${full.map(({ name }) => name).join(' and ')}`,
    `use those files with \`--init-on ${other.name}\`, or move them away first to start empty`,
  );
}

/**
 * Returns the highest instance count among the non-exclusive services that use the storage, or null if none of them has
 * a total count.
 */
function instancesOf({ name }: Storage, view: EnvView): number | null {
  const counts = [...view.services.values()]
    .filter(({ follows, isExclusive }) => follows === name && isExclusive !== true)
    .flatMap(({ count }) => count.perRole?.min ?? []);
  return counts.length === 0 ? null : Math.max(...counts);
}

async function hostsWithFiles(
  context: OperationContext,
  node: NodeApi,
  { path, role }: Storage,
): Promise<readonly HostView[]> {
  const hosts = aliveHosts(node, role);
  // With only one host there is no choice to make, so skip the query.
  return hosts.length < 2 ? [] : withFiles(context, hosts, path);
}

/**
 * Builds the field writes that make new or moved storage start on the chosen hosts, by recording each host as the one
 * that used the storage last. Returns nothing if the environment's feature level does not support this.
 */
export function initialHostPuts(
  hosts: InitialHosts,
  after: EnvView,
  { reader, newestUse }: { readonly reader: LeafReader; readonly newestUse: number },
): readonly LeafPut[] {
  const puts = [...hosts].flatMap(([name, host]): LeafPut[] => {
    const storage = after.storage.get(name);
    if (storage === undefined) return [];
    // Each host keeps a usage counter for the storage's path, and the highest counter marks the latest data. Use a
    // number above all earlier ones, so that the chosen host wins.
    const value = beginLeaf({ host, use: Math.max(newestUse, storage.begin?.use ?? 0) + 1 });
    return [{ object: storage.id, pointer: '/begin', value }];
  });
  const needed = levelOfPuts(puts, reader);
  return (needed?.level ?? firstLevel) > (after.needs ?? firstLevel) ? [] : puts;
}

export interface StorageInitialization {
  readonly hosts: InitialHosts;
  readonly former: ResumedStorage;
}

/**
 * Decides where each new storage is initialized. `beginOn` is the host whose existing files the operator chose to start
 * from. Throws CONFLICT in the same cases as `chooseInitialHosts` and `findResumedStorage`.
 */
export async function planInitialization(
  context: OperationContext,
  node: NodeApi,
  views: { readonly before: EnvView; readonly after: EnvView },
  given: { readonly beginOn?: string | undefined; readonly empty?: boolean | undefined },
): Promise<StorageInitialization> {
  const chosen = await chooseInitialHosts(context, node, views, given.beginOn);
  const former: ResumedStorage =
    given.empty === true ? new Map() : await findResumedStorage(context, node, views);
  return { hosts: new Map([...chosen].filter(([name]) => !former.has(name))), former };
}

/**
 * Returns a note for each storage in the file that already exists and so is not created on `named`, the host that the
 * operator requested. Throws NOT_FOUND if that host is unknown.
 */
export function existingStorageNotes(
  node: NodeApi,
  { storage = [] }: DesiredFile,
  named: string | undefined,
): readonly SettledStorage[] {
  if (named === undefined) return [];
  const beginOn = findHost(node, named).name;
  const { storage: before } = node.envView();
  return storage.flatMap(({ name, path }) => {
    const known = before.get(name);
    if (known === undefined || known.path !== path || known.isShared === true) return [];
    const hosts = hostsOf(node, known);
    if (hosts.length === 1 && hosts[0] === beginOn) return [];
    return [{ storage: name, hosts, beginOn, isCopied: known.driver === 'sync' }];
  });
}

/** Returns the host that holds the storage's lease, or otherwise the hosts of the services that use it, sorted by name. */
function hostsOf(node: NodeApi, { id, name }: { id: string; name: string }): readonly string[] {
  const { services } = node.envView();
  const holder = node.leaseHolders().get(storageLease(node.env, id))?.host;
  const places = node
    .effectivePlacements()
    .filter(({ serviceName }) => services.get(serviceName)?.follows === name);
  const names = hostNames(node);
  const hosts = holder === undefined ? places.map(({ host }) => host) : [holder];
  return [...new Set(hosts.flatMap((host) => names.get(host) ?? []))].toSorted();
}
