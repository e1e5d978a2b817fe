/**
 * Determines which hosts may start the services that use a storage, based on the files that those hosts have. The
 * result depends only on the status that hosts publish, so the planner and the lease logic on every host agree.
 *
 * Local storage exists on only one host. A service stays with the host that used the files last, dead or alive. A
 * service that has never run starts on the host that has files; if several do, it waits until an operator chooses one.
 * The chosen host is then treated as the last to have used the files.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import type { StorageFiles } from '../../../crdt/facts/storage-files.ts';
import { memoized } from '../../../crdt/memoized.ts';

export interface FileOwners {
  /** The hosts that may start the service, or null if no host has files and any may start it. */
  readonly hosts: ReadonlySet<HostId> | null;
  /**
   * Why another host may not start the service, such as 'does not have the files of db'. Messages put the host name in
   * front of it.
   */
  readonly why: string;
  /**
   * Whether an operator chose the host and the service has not run since. The service then moves there from any other
   * host. Defaults to false.
   */
  readonly isNamed?: boolean;
}

const anyHost: FileOwners = Object.freeze({ hosts: null, why: '' });

/** Whether the storage is local and not shared, so that each host has its own separate files. */
export function isHostLocal({ driver, isShared }: Pick<Storage, 'driver' | 'isShared'>): boolean {
  return driver === 'local' && isShared !== true;
}

export interface FileOwnersInput {
  readonly storage: Pick<Storage, 'id' | 'name' | 'path' | 'begin'>;
  /** The files that hosts have reported, or undefined if there are no reports. */
  readonly files: StorageFiles | undefined;
  /** All hosts, used to look up names. */
  readonly hosts: readonly Pick<PlanHost, 'id' | 'name'>[];
  /**
   * Whether a host is alive and may have the storage. Services wait until all such hosts have reported their files. If
   * omitted, no host is waited for.
   */
  readonly isAwaited?: (host: HostId) => boolean;
  /** The number of instances that use the storage. Each has its own files on its host. */
  readonly count: number;
}

type FilesReport = StorageFiles['hosts'][number];

export function fileOwnersOf(input: FileOwnersInput): FileOwners {
  const { storage, files } = input;
  const reported = files?.hosts ?? [];
  const { begin } = storage;
  const newest = Math.max(files?.use ?? 0, begin?.use ?? 0, ...reported.map(({ use }) => use));
  if (newest === 0) return initialHostsOf(input, reported);
  const last = reported.filter(({ use }) => use === newest).map(({ host }) => host);
  // An operator's choice of host applies only until the service first runs there. After that, the host itself reports
  // that it used the files last.
  if (begin?.use === newest && isAwaitingRestore(storage)) {
    const todo = `run \`trellis backup restore ${storage.name}\`, or \`trellis storage init ${storage.name} --on HOST\``;
    return { hosts: new Set(), why: `is waiting for the data of ${storage.name}: ${todo}` };
  }
  if (begin?.use === newest && last.length === 0)
    return { ...chosen([begin.host], input, ''), isNamed: true };
  return chosen(last, input, 'have each used their own files');
}

/** Returns the hosts on which a service that has never run may start. */
function initialHostsOf(input: FileOwnersInput, reported: readonly FilesReport[]): FileOwners {
  const { storage, hosts, isAwaited = () => false } = input;
  const reporters = new Set(reported.map(({ host }) => host));
  const silent = hosts.find(({ id }) => !reporters.has(id) && isAwaited(id));
  if (silent !== undefined) {
    const why = `is waiting for ${silent.name} to report its files in ${storage.path}`;
    return { hosts: new Set(), why };
  }
  const full = reported.filter(({ hasFiles }) => hasFiles).map(({ host }) => host);
  return full.length === 0 ? anyHost : chosen(full, input, 'have files');
}

function chosen(
  found: readonly HostId[],
  { storage: { name, path }, files, hosts, count }: FileOwnersInput,
  words: string,
): FileOwners {
  const namesOf = (ids: readonly HostId[]): string =>
    ids
      .map(
        (id) => hosts.find((host) => host.id === id)?.name ?? `a removed host (${id.slice(0, 8)})`,
      )
      .toSorted()
      .join(' and ');
  const names = namesOf(found);
  const todo = `choose a host with \`trellis storage init ${name} --on HOST\``;
  // Other hosts may have files too. Those may be outdated, or the host may just have lost its record of using them, so
  // the message only says that they are not known to be the latest.
  const others = (files?.hosts ?? []).flatMap(({ host, hasFiles }) =>
    hasFiles && !found.includes(host) ? [host] : [],
  );
  const lack =
    others.length === 0 ? 'does not have the files' : 'is not known to have the latest files';
  if (found.length === 0) {
    const left = others.length === 0 ? '' : `; ${namesOf(others)} has files in ${path}`;
    const why = `${lack} of ${name}, and the host that last used them is gone${left}: ${todo}`;
    return { hosts: new Set(), why };
  }
  if (found.length > count)
    return {
      hosts: new Set(),
      why: `cannot start the service: ${names} ${words} in ${path}; ${todo}`,
    };
  const isGone = !hosts.some(({ id }) => found.includes(id));
  const why = `${lack} of ${name}: they are on ${names}${isGone ? `; ${todo}` : ''}`;
  return { hosts: new Set(found), why };
}

/**
 * Groups by storage what the hosts have reported about their files, sorted by storage ID. For each storage, `uses` has
 * the highest known value of the counter that a host raises when it starts using it.
 */
export function filesOf(
  storage: readonly Pick<Storage, 'id'>[],
  facts: Iterable<readonly [HostId, StorageFact]>,
  uses: ReadonlyMap<string, number>,
): readonly StorageFiles[] {
  const reported = reportsByStorage(facts);
  return storage
    .map(({ id }) => ({ storage: id, use: uses.get(id) ?? 0, hosts: reported.get(id) ?? [] }))
    .toSorted((a, b) => (a.storage < b.storage ? -1 : 1));
}

const reportsByStorage = memoized((facts: Iterable<readonly [HostId, StorageFact]>) => {
  const reported = new Map<string, FilesReport[]>();
  for (const [host, fact] of [...facts].toSorted(([a], [b]) => (a < b ? -1 : 1)))
    for (const { id, use, hasFiles } of fact.storage) {
      // Hosts on older releases do not report whether they have files or used them. Treat them as not having reported
      // yet.
      if (use === undefined || hasFiles === undefined) continue;
      if (!reported.has(id)) reported.set(id, []);
      reported.get(id)!.push({ host, use, hasFiles });
    }
  return reported;
});
