/**
 * Determines which hosts may start services on a storage, based on the files that they have. It is a pure function of
 * status facts, so the planner and every guard agree.
 *
 * Local storage exists on only one host. A service stays with the host that used the files last, dead or alive. A
 * service that has never run starts on the host that has files; if several do, it waits until an operator chooses one.
 * The chosen host is then treated as the last to have used the files.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { PlanHost } from '../../crdt/plan.ts';
import type { StorageFiles } from '../../crdt/facts/storage-files.ts';

export interface FileOwners {
  /** The hosts that may start the service, or null if no host has files and any may start it. */
  readonly hosts: ReadonlySet<HostId> | null;
  /** Why other hosts may not start the service, as a phrase that follows a host name. */
  readonly why: string;
  /**
   * Whether an operator chose the host and the files have not been used since, in which case the service leaves any
   * other host. Defaults to false.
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
   * Returns the hosts that may have the storage. Services wait until all live ones have reported their files. If
   * omitted, no host is waited for.
   */
  readonly awaited?: () => readonly Pick<PlanHost, 'id' | 'name' | 'isAlive'>[];
  /** The number of instances that follow the storage. Each has its own files. */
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
  // The operator's choice applies only until the first run, after which the host itself reports that it used the files.
  if (begin?.use === newest && last.length === 0)
    return { ...chosen([begin.host], input, ''), isNamed: true };
  return chosen(last, input, 'have each used their own files');
}

/** Returns the hosts on which a service that has never run may start. */
function initialHostsOf(input: FileOwnersInput, reported: readonly FilesReport[]): FileOwners {
  const { storage, awaited = () => [] } = input;
  const hasReported = (id: HostId): boolean => reported.some(({ host }) => host === id);
  const silent = awaited().find(({ id, isAlive }) => isAlive && !hasReported(id));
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
  // Files on other hosts may be outdated, or their host may have lost its record of using them.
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
  return { hosts: new Set(found), why: `${lack} of ${name}: they are on ${names}` };
}

/**
 * Groups the hosts' storage facts by storage, sorted. `uses` contains the latest use number that members remember for
 * each storage.
 */
export function filesOf(
  storage: readonly Pick<Storage, 'id'>[],
  facts: Iterable<readonly [HostId, StorageFact]>,
  uses: ReadonlyMap<string, number>,
): readonly StorageFiles[] {
  const reported = new Map<string, FilesReport[]>();
  for (const [host, fact] of facts)
    for (const { id, use, hasFiles } of fact.storage) {
      // Hosts on older releases do not report these fields, and are waited for like hosts that have not reported at
      // all.
      if (use === undefined || hasFiles === undefined) continue;
      reported.set(id, [...(reported.get(id) ?? []), { host, use, hasFiles }]);
    }
  return storage
    .map(({ id }) => ({
      storage: id,
      use: uses.get(id) ?? 0,
      hosts: (reported.get(id) ?? []).toSorted((a, b) => (a.host < b.host ? -1 : 1)),
    }))
    .toSorted((a, b) => (a.storage < b.storage ? -1 : 1));
}
