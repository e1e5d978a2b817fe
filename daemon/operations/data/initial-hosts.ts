/**
 * Chooses the host on which new storage is initialized. One of the hosts may already have files at the storage's path,
 * so the hosts are queried before anything is written. A non-exclusive service starts wherever the plan places it, and
 * starting empty while another host has the data is worse than not starting at all.
 */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import { firstLevel, levelOfPuts } from '../../../crdt/levels.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { beginLeaf } from '../../../crdt/kinds/storage.ts';
import { asClusterError, ClusterError } from '../../errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { findHost, runOn } from '../find-host.ts';
import type { OperationContext } from '../operation.ts';
import type { PathContents } from '../../../plugins/storage-api.ts';
import { envMembers } from '../../exclusive/members.ts';
import { rememberedNumbers } from '../../exclusive/storage-facts.ts';
import { warningMark } from '../wire.ts';
import { envDoc } from '../member-access.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { hostNames } from '../../host-names.ts';
import { leaseNameOf } from '../../plan/leases/leases.ts';
import { viewAfter } from '../planning/plan-after.ts';
import type { SettledStorage } from '../desired/apply-answers.ts';
import { askedFactsLevel } from '../../member/current-facts.ts';
import {
  earlierCopies,
  hasOutdatedFiles,
  ignoredCopiesError,
  newestRemoved,
  storageReports,
} from './earlier-copies.ts';
import { listed } from '../../../crdt/listed.ts';

/** Maximum number of hosts to query. For a larger role, the first hosts by name are used. */
const hostsMax = 64;

/** The host on which each storage is initialized, by storage name. */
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
      throw new ClusterError('CONFLICT', {
        reason: `${names} have files in ${storage.path}, where storage ${storage.name} would be initialized`,
        todo: 'choose whose files to use with `--init-on HOST`',
      });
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
  throw new ClusterError('CONFLICT', {
    reason: `${named.name} has no files in ${storage.path}, where storage ${storage.name} would be initialized, but there are files on ${full.map(({ name }) => name).join(' and ')}`,
    todo: `use those files with \`--init-on ${other.name}\`, or move them away first to start empty`,
  });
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
  const hosts = envMembers(node).filter(
    ({ roles, liveness }) => roles.includes(role) && liveness === 'alive',
  );
  // With only one host there is no choice to make, so skip the query.
  return hosts.length < 2 ? [] : withFiles(context, hosts, path);
}

/** Returns the hosts that have files at the path. */
export async function withFiles(
  context: OperationContext,
  hosts: readonly HostView[],
  path: string,
): Promise<readonly HostView[]> {
  const asked = hosts.slice(0, hostsMax);
  const looks = await Promise.all(asked.map((host) => inspectPathOn(context, host, path)));
  return asked.filter((_, index) => looks[index]?.hasFiles === true);
}

/** Asks a host what it has at a path. Returns null if the request fails. */
export async function inspectPathOn(
  context: OperationContext,
  host: HostView,
  path: string,
): Promise<PathContents | null> {
  const call = { group: 'storage', command: 'look', params: { path } };
  try {
    return (await runOn(context, host, call)) as PathContents;
  } catch (error) {
    const { code, message } = asClusterError(error);
    context.log.info('storage.not-looked', { host: host.name, path, failure: code });
    context.progress(`could not check ${path} on ${host.name}: ${message}`);
    return null;
  }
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

/** For each recreated storage, by name, the ID of the removed storage whose data it reuses. */
type ResumedStorage = ReadonlyMap<string, ObjectId>;

/**
 * Keeps new storage from starting empty, or with outdated files, while a member may have better data for its path. If
 * that data is a replica, or may be on an offline host, the new storage gets the ID of the removed one, so that what is
 * known about its copies still applies. Throws CONFLICT for data that no host would start from.
 */
async function findResumedStorage(
  context: OperationContext,
  node: NodeApi,
  { before, after }: { readonly before: EnvView; readonly after: EnvView },
): Promise<ResumedStorage> {
  const reader = node.reader(envDoc(node));
  const found = new Map<string, ObjectId>();
  const fresh = [...after.storage.values()].filter(
    ({ name, isShared }) => isShared !== true && !before.storage.has(name),
  );
  const reports = fresh.length === 0 ? [] : await storageReports(context, node);
  const reportOf = new Map(reports.map((report) => [report.host.id, report]));
  for (const storage of fresh) {
    const hosts = envMembers(node).filter(({ roles }) => roles.includes(storage.role));
    const isOutdated = ({ id }: HostView): boolean =>
      hasOutdatedFiles(node, reportOf.get(id)?.fact, storage);
    const copies = earlierCopies(reports, storage, reader);
    const unknown = hosts.filter(
      (host) =>
        reportOf.get(host.id)?.isCurrent !== true || mayHaveUnreportedCopy(node, host, storage),
    );
    const newest = (): ObjectId | null => newestRemoved(node, reader, storage, 'name');
    const unreported = unknown.length > 0 ? newest() : null;
    if (unreported === null && copies.length === 0 && !hosts.some(isOutdated)) continue;
    const online = hosts.filter(({ liveness }) => liveness === 'alive');
    const full = await withFiles(context, online, storage.path);
    if (!full.every(isOutdated)) continue;
    const outdated =
      full.length === 0 ? null : `the outdated files on ${listed(full.map(({ name }) => name))}`;
    // Only data of the last storage can be better than outdated files.
    const better = copies.filter(
      (copy) => outdated === null || (copy.storage === newest() && copy.name === undefined),
    );
    const replica = better.find(
      ({ kind, host }) =>
        kind === 'replica' && host.roles.includes(storage.role) && storage.driver === 'sync',
    );
    const previous = replica?.storage ?? unreported;
    if (previous === null && better.length > 0) throw ignoredCopiesError(storage, better, outdated);
    if (outdated !== null)
      context.progress(
        previous === null
          ? `${warningMark}${storage.name} starts with ${outdated}, because no member has the later writes`
          : `${storage.name} does not start with ${outdated}, because another host took over later`,
      );
    if (previous === null) continue;
    found.set(storage.name, previous);
    const resumes =
      replica === undefined
        ? `its files may be on a host that cannot report them (${unknown.map(({ name }) => name).join(', ')}): it will resume from those files or from a sufficiently recent replica`
        : `${replica.host.name} has a replica of it: it will resume from that replica, or wait for \`trellis lease force-active ${storage.name}\` if the replica is out of date`;
    context.progress(
      `${storage.name} existed before, and ${resumes}; see \`trellis storage ls\`, or use --empty to start without that data`,
    );
  }
  return found;
}

/** Older releases do not report the replicas of removed storage. */
function mayHaveUnreportedCopy(node: NodeApi, host: HostView, { driver }: Storage): boolean {
  const isOlder = host.id !== node.self.host && (host.level ?? askedFactsLevel) < askedFactsLevel;
  return host.liveness !== 'alive' || (isOlder && driver === 'sync');
}

/**
 * Rewrites an undo so that restored storage gets the ID of a later storage that has used its path. The hosts keep their
 * data under that ID. With its own ID, the storage would wait forever for a replica of its last epoch.
 */
export function resumeLaterStorage(node: NodeApi, puts: readonly LeafPut[]): readonly LeafPut[] {
  const reader = node.reader(envDoc(node));
  const after = viewAfter(node, puts);
  const later = new Map<string, ObjectId>();
  const fields: LeafPut[] = [];
  for (const storage of after.storage.values()) {
    if (reader.leaf(storage.id, '/deleted') !== true) continue;
    const id = newestRemoved(node, reader, storage, 'role');
    if (id === null || id === storage.id) continue;
    later.set(storage.name, id);
    for (const [pointer, value] of reader.leaves(storage.id))
      if (!puts.some((put) => put.object === storage.id && put.pointer === pointer))
        fields.push({ object: storage.id, pointer, value });
  }
  return redirectPuts([...puts, ...fields], later, { reader, after });
}

/** Rewrites a configuration change so that recreated storage gets the ID of the removed storage whose data it reuses. */
export function redirectPuts(
  puts: readonly LeafPut[],
  previous: ResumedStorage,
  { reader, after }: { reader: LeafReader; after: EnvView },
): readonly LeafPut[] {
  const ids = new Map(
    [...previous].flatMap(([name, id]) => {
      const made = after.storage.get(name)?.id;
      return made === undefined || made === id ? [] : [[made as string, id] as const];
    }),
  );
  if (ids.size === 0) return puts;
  const moved = puts.map((put): LeafPut => {
    const object = ids.get(put.object) ?? put.object;
    const value = put.object === 'names' ? (ids.get(String(put.value)) ?? put.value) : put.value;
    return { object, pointer: put.pointer, value };
  });
  const cleared = [...ids.values()].flatMap((object) => {
    const written = new Set(moved.filter((put) => put.object === object).map((put) => put.pointer));
    const old = [...reader.leaves(object).keys()].filter((pointer) => !written.has(pointer));
    return old.map((pointer): LeafPut => ({ object, pointer, value: null }));
  });
  return [...moved, ...cleared];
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
  {
    beginOn,
    empty,
  }: { readonly beginOn?: string | undefined; readonly empty?: boolean | undefined },
): Promise<StorageInitialization> {
  const chosen = await chooseInitialHosts(context, node, views, beginOn);
  const former: ResumedStorage =
    empty === true ? new Map() : await findResumedStorage(context, node, views);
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
  const owner = { kind: 'storage', id } as Parameters<typeof leaseNameOf>[1];
  const holder = node.leaseHolders().get(leaseNameOf(node.env, owner))?.host;
  const places = node
    .effectivePlacements()
    .filter(({ serviceName }) => services.get(serviceName)?.follows === name);
  const names = hostNames(node);
  const hosts = holder === undefined ? places.map(({ host }) => host) : [holder];
  return [...new Set(hosts.flatMap((host) => names.get(host) ?? []))].toSorted();
}
