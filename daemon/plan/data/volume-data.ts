/**
 * Tracks data that is stored outside Trellis storage, in image-declared volumes on the host that ran the instance. A
 * service is placed where its data is and waits if that host is dead, because elsewhere it would silently start with no
 * data.
 *
 * Hosts report which volumes have been written to. A dead host's report is discarded after a few days, or as soon as
 * the daemon restarts, so this information is also saved to disk.
 */
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import type { InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Placement } from '../../../crdt/plan.ts';
import type { FactEntry, NodeApi } from '../../node-api.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { leaseOf } from '../leases/leases.ts';
import { isHostLocal } from './storage-files.ts';

/** The volumes that have data, each as its instance's name and its path inside the container. */
export type DataOfHost = readonly (readonly [instance: string, path: string])[];

/** The maximum number of volumes remembered per host, which is also the most that a host reports. */
const volumesMax = 1_000;

/** Access to the file in which the locations of volume data are saved across daemon restarts. */
export interface DataFile {
  read(): readonly (readonly [HostId, DataOfHost])[];
  keep(text: string): void;
}

/**
 * Extracts, from a host's published container status, the instances that have data in its volumes. Returns null if the
 * host has not checked its volumes or its release does not report them.
 */
const reportedData = memoized(({ volumes }: InstancesFact): DataOfHost | null => {
  if (volumes === undefined || volumes.some(({ hasData }) => hasData === undefined)) return null;
  return volumes.flatMap(({ instance, path, hasData }) =>
    hasData === true ? [[instance, path] as const] : [],
  );
});

/**
 * Whether all hosts run a release whose planner keeps services on the hosts where their volumes have data. A host on an
 * older release would reject such plans and compute different ones.
 */
export function isDataKnown(node: Pick<NodeApi, 'fact'>, hosts: readonly HostView[]): boolean {
  return hosts
    .filter(({ liveness }) => liveness !== 'left')
    .every(({ node: owner }) => {
      const fact = node.fact(hostTopic, owner);
      return fact === null || fact.value.plansData === true;
    });
}

/**
 * Whether the planner takes the data in a service's image volumes into account. It does not for per-host services,
 * where each instance has its own data, or for services that follow a storage. See `tiesToHost` for the latter.
 */
export function mayKeepData(service: Pick<Service, 'follows' | 'count' | 'isExclusive'>): boolean {
  const isOne = service.count.perRole !== undefined || service.isExclusive === true;
  return service.follows === undefined && isOne;
}

/**
 * Whether data in the image volume at `path` keeps a service on the host that has it. `storage` is the one that the
 * service follows. Unlike `mayKeepData`, this has no effect on plans, which every release must compute alike.
 */
export function tiesToHost(service: Service, storage: Storage | undefined, path: string): boolean {
  if (storage === undefined) return mayKeepData(service);
  // Host-local storage ties the service to its host anyway.
  if (isHostLocal(storage) || service.imageVolumes === true) return false;
  if (service.count.perRole === undefined && leaseOf(service, storage) === null) return false;
  // A volume from before the path was mounted from the storage is no longer used.
  const isMounted = Object.entries(service.mounts ?? {}).some(
    ([target, part]) =>
      path === target || (path.startsWith(`${target}/`) && !parseStoragePart(part)?.isReadOnly),
  );
  return !isMounted;
}

export function instanceOf({ serviceName, slot }: Placement): string {
  return `${serviceName}-${slot}`;
}

export class VolumeData {
  readonly #file: DataFile | null;
  /** The contents to write, or null if nothing has changed since the file was read. */
  #text: string | null = null;
  #byHost: ReadonlyMap<HostId, DataOfHost>;

  constructor(file: DataFile | null = null) {
    this.#file = file;
    this.#byHost = new Map(file?.read());
  }

  /**
   * Updates which hosts have volume data for which instances, from the status that the hosts published. `hosts` lists
   * all current members. Entries for other hosts are dropped, because removing a host abandons its data.
   */
  look(
    hosts: readonly Pick<HostView, 'id' | 'node'>[],
    facts: readonly FactEntry<InstancesFact>[],
  ): void {
    // An empty list means that the members are not known yet, not that all of them have left.
    if (hosts.length === 0) return;
    const reported = new Map(facts.map(({ owner, value }) => [owner, reportedData(value)]));
    const now = new Map<HostId, DataOfHost>();
    for (const { id, node } of hosts) {
      const data = reported.get(node) ?? this.#byHost.get(id);
      if (data !== undefined && data.length > 0) now.set(id, data);
    }
    const isSame =
      now.size === this.#byHost.size &&
      [...now].every(([host, data]) => this.#byHost.get(host) === data);
    if (!isSame) {
      this.#byHost = now;
      const lines = [...now].map(([host, data]) => [host, data.slice(0, volumesMax)]);
      this.#text = JSON.stringify({ v: 1, hosts: lines });
    }
    this.save();
  }

  /** Call this regularly, because an earlier write may have failed. */
  save(): void {
    if (this.#text !== null) this.#file?.keep(this.#text);
  }

  /** Returns an in-memory copy that contains only the data of the given hosts. */
  among(hosts: readonly Pick<HostView, 'id'>[]): VolumeData {
    const found = new VolumeData();
    const ids = new Set(hosts.map(({ id }) => id));
    found.#byHost = new Map([...this.#byHost].filter(([id]) => ids.has(id)));
    return found;
  }

  get isEmpty(): boolean {
    return this.#byHost.size === 0;
  }

  hostsOf(instance: string): readonly HostId[] {
    return byInstance(this.#byHost).get(instance) ?? [];
  }

  /** Returns the hosts whose data for the instance keeps it there. See `tiesToHost`. */
  hostsTying(instance: string, service: Service, storage: Storage | undefined): readonly HostId[] {
    return this.hostsOf(instance).filter((host) =>
      this.#byHost
        .get(host)
        ?.some(([name, path]) => name === instance && tiesToHost(service, storage, path)),
    );
  }

  pathOf(instance: string, host: HostId): string | undefined {
    return this.#byHost.get(host)?.findLast(([name]) => name === instance)?.[1];
  }
}

const byInstance = memoized((byHost: ReadonlyMap<HostId, DataOfHost>) => {
  const found = new Map<string, HostId[]>();
  for (const [host, data] of byHost)
    for (const instance of new Set(data.map(([name]) => name)))
      found.set(instance, [...(found.get(instance) ?? []), host].toSorted());
  return found;
});
