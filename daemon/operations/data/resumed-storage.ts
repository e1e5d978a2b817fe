/** Lets storage that is created again continue from the data of the removed storage at the same path. */
import type { LeafPut, LeafReader } from '../../../crdt/document/leaves.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { envMembers } from '../../exclusive/members.ts';
import { isVoterMajority } from '../../exclusive/reported-leases.ts';
import { askedFactsLevel } from '../../member/current-facts.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';
import { viewAfter } from '../planning/plan-after.ts';
import { warningMark } from '../../answers/wire.ts';
import {
  earlierCopies,
  formerPrimary,
  hasOutdatedFiles,
  hasRecordOf,
  ignoredCopiesError,
  isPinnedElsewhere,
  newestRemoved,
  storageReports,
  type EarlierCopy,
  type StorageReport,
} from './earlier-copies.ts';
import { withFiles } from './inspect-path.ts';

/** For each recreated storage, by name, the ID of the removed storage whose data it reuses. */
export type ResumedStorage = ReadonlyMap<string, ObjectId>;

/**
 * Keeps new storage from starting empty, or with outdated files, while a member may have better data for its path. If
 * that data is a replica, or may be on an offline host, the new storage gets the ID of the removed one, so that what is
 * known about its copies still applies. Throws CONFLICT for data that no host would start from.
 */
export async function findResumedStorage(
  context: OperationContext,
  node: NodeApi,
  { before, after }: { readonly before: EnvView; readonly after: EnvView },
): Promise<ResumedStorage> {
  const found = new Map<string, ObjectId>();
  const fresh = [...after.storage.values()].filter(
    ({ name, isShared }) => isShared !== true && !before.storage.has(name),
  );
  const reports = fresh.length === 0 ? [] : await storageReports(context, node);
  for (const storage of fresh) {
    const previous = await storageToResume(
      context,
      node,
      storage,
      reports,
      mountsNothing(after, storage),
    );
    if (previous !== null) found.set(storage.name, previous);
  }
  return found;
}

/** Whether no service mounts a storage. A Compose service may still keep the volumes of its image there. */
function mountsNothing({ services }: EnvView, { name }: Storage): boolean {
  const users = [...services.values()].filter(({ follows }) => follows === name);
  const mountsNone = ({ imageVolumes, mounts, keeps }: Service): boolean =>
    imageVolumes === true && mounts === undefined && keeps === undefined;
  return users.length > 0 && users.every(mountsNone);
}

async function storageToResume(
  context: OperationContext,
  node: NodeApi,
  storage: Storage,
  reports: readonly StorageReport[],
  isUnmounted: boolean,
): Promise<ObjectId | null> {
  const { name, path, role } = storage;
  const reader = node.reader(envDoc(node));
  const reportOf = ({ id }: HostView): StorageReport | undefined =>
    reports.find(({ host }) => host.id === id);
  const isOutdated = (host: HostView): boolean =>
    hasOutdatedFiles(node, reportOf(host)?.fact, storage);
  const hosts = envMembers(node).filter(({ roles }) => roles.includes(role));
  const copies = earlierCopies(reports, storage, reader);
  const unknown = hosts.filter(
    (host) => reportOf(host)?.isCurrent !== true || mayHaveUnreportedCopy(node, host, storage),
  );
  const newest = (): ObjectId | null => newestRemoved(node, reader, storage, 'name');
  // An image's volume would have a directory in the replica, so there is no data to wait for.
  const hasNoData = copies.every(({ isEmpty }) => isEmpty === true);
  if (isUnmounted && hasNoData && copies.some((copy) => copy.storage === newest())) return null;
  const responded = reports.filter(({ isCurrent }) => isCurrent).map(({ host }) => host.id);
  const isInformed = isVoterMajority(node, responded);
  const unreported = unknown.length > 0 ? newest() : null;
  if (isInformed && unreported === null && copies.length === 0 && !hosts.some(isOutdated))
    return null;

  const online = hosts.filter(({ liveness }) => liveness === 'alive');
  const full = await withFiles(context, online, path);
  // Only data of the last storage can be better than files that are at the path.
  const lastCopies = (): readonly EarlierCopy[] =>
    copies.filter((copy) => copy.storage === newest() && copy.name === undefined);
  if (!full.every(isOutdated)) {
    // A host that has left and joined again no longer knows how old its files are.
    const isKnown = full.some((host) => hasRecordOf(reportOf(host)?.fact, path, reader));
    const found = `files of unknown age on ${namesOf(full)}`;
    if (!isKnown && lastCopies().length > 0)
      throw ignoredCopiesError(context, storage, lastCopies(), found);
    const wasPrimary = full.every((host) => formerPrimary(reportOf(host)?.fact, path, reader));
    const last = wasPrimary && !isInformed ? newest() : null;
    if (last === null) return null;
    context.progress(
      `${name} waits for a majority of the voters, and starts with the files on ${namesOf(full)} only if no other host took over later`,
    );
    return last;
  }

  const outdated = full.length === 0 ? null : `the outdated files on ${namesOf(full)}`;
  const better = outdated === null ? copies : lastCopies();
  const replica = better.find((copy) => canResumeFrom(copy, storage));
  const previous = replica?.storage ?? unreported;
  if (previous === null) {
    if (better.length > 0) throw ignoredCopiesError(context, storage, better, outdated);
    if (outdated !== null)
      context.progress(`${warningMark}${name} starts with ${outdated}: no member has later writes`);
    return null;
  }
  if (outdated !== null)
    context.progress(`${name} does not start with ${outdated}: another host took over later`);
  const resumes =
    replica === undefined
      ? `its files may be on a host that cannot report them (${namesOf(unknown)}): it will resume from those files or from a replica that has the last writes`
      : `${replica.host.name} has a replica of it: it will resume from that replica, or wait for \`trellis lease force-active ${name}\` if the replica is out of date`;
  context.progress(
    `${name} existed before, and ${resumes}; see \`trellis storage ls\`${context.editing?.commit ? '' : ', or use --empty to start without that data'}`,
  );
  return previous;
}

function canResumeFrom({ kind, host }: EarlierCopy, storage: Storage): boolean {
  const mayRun = host.roles.includes(storage.role) && !isPinnedElsewhere(storage, host);
  return kind === 'replica' && storage.driver === 'sync' && mayRun;
}

function namesOf(hosts: readonly HostView[]): string {
  return hosts.map(({ name }) => name).join(', ');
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
