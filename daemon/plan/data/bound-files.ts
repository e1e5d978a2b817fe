/**
 * Tracks service data that exists on only one host, either in unreplicated storage or in volumes declared by an image.
 * Caches which hosts may start a service with that data.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import type { StorageFiles } from '../../../crdt/facts/storage-files.ts';
import { storageOf, type FilesNow, type LeaseSubject } from '../leases/leases.ts';
import { eligibilityOf } from '../placement/eligibility.ts';
import { mayKeepData } from './volume-data.ts';
import { isHostLocal, fileOwnersOf, type FileOwners } from './storage-files.ts';

export interface Bound {
  /** The ID of the storage, or of the service whose image declares the volume. */
  readonly id: ObjectId;
  readonly role: string;
  /** The storage, or null if the files are in an image volume, mounted at `path` inside the container. */
  readonly storage: Storage | null;
  readonly path: string;
  readonly keepers: FileOwners;
}

export class BoundFiles {
  readonly #inputs: PlanInputs;
  readonly #files: ReadonlyMap<string, StorageFiles>;
  readonly #known = new Map<string, Bound>();

  constructor(inputs: PlanInputs) {
    this.#inputs = inputs;
    this.#files = new Map((inputs.files ?? []).map((files) => [files.storage, files]));
  }

  /**
   * Returns where a service's data is, if that data exists only on specific hosts. Returns null if it has no data or
   * the data is not tied to a host.
   */
  of(service: Service): Bound | null {
    if (service.follows === undefined) return this.#dataOf(service);
    const storage = storageOf(service, this.#inputs);
    if (storage === undefined || !isHostLocal(storage)) return null;
    return this.#bound(storage, service.count.perRole?.min ?? 1);
  }

  /**
   * Returns the hosts that have the data of the services that run under a lease. This restricts which hosts may acquire
   * the lease.
   */
  under({ storage, services }: LeaseSubject): FilesNow | null {
    const followed = storage ?? services.map((one) => storageOf(one, this.#inputs)).find(Boolean);
    if (followed !== undefined && !isHostLocal(followed)) return null;
    const bound =
      followed === undefined
        ? services.map((one) => this.#dataOf(one)).find((one) => one !== null)
        : this.#bound(followed, 1);
    if (bound === undefined) return null;
    const { hosts, ...more } = bound.keepers;
    return hosts === null ? null : { hosts, isPassing: false, ...more };
  }

  #bound(storage: Storage, count: number): Bound {
    const key = `${storage.id} ${count}`;
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const { hosts } = this.#inputs;
    const files = this.#files.get(storage.id);
    const { id, role, path } = storage;
    const keepers = fileOwnersOf({ storage, files, hosts, count });
    const bound = { id, role, path, storage, keepers };
    this.#known.set(key, bound);
    return bound;
  }

  /** Returns the data that the service's instances have written to volumes declared by their image. */
  #dataOf(service: Service): Bound | null {
    const files = this.#files.get(service.id);
    if (files === undefined || !mayKeepData(service)) return null;
    const known = this.#known.get(service.id);
    if (known !== undefined) return known;
    const mayCarry = eligibilityOf(this.#inputs.roles, this.#inputs.images);
    const reported = new Set(files.hosts.flatMap((one) => (one.hasFiles ? [one.host] : [])));
    const hosts = this.#inputs.hosts.filter(
      (host) => reported.has(host.id) && mayCarry(service, host),
    );
    if (hosts.length === 0) return null;
    const [only] = hosts;
    const isOne = hosts.length === 1 && (service.count.perRole?.min ?? 1) === 1;
    const names = hosts.map(({ name }) => name).toSorted(compareText);
    const keepers = {
      hosts: new Set(hosts.map(({ id }) => id)),
      why: `does not have the data of ${service.name}: it is on ${names.join(' and ')}`,
      // If an earlier plan started the service elsewhere, move it back to the host that has its data.
      ...(isOne && only?.isAlive === true && !only.isDrained ? { isNamed: true } : {}),
    };
    const { id, role } = service;
    const bound = { id, role, path: files.path ?? '', storage: null, keepers };
    this.#known.set(id, bound);
    return bound;
  }
}

/**
 * Warns about services that other hosts could run but that cannot fail over, because their data exists on only one
 * host.
 */
export function boundWarnings(
  inputs: PlanInputs,
  placements: readonly Placement[],
): readonly string[] {
  if ((inputs.files ?? []).length + (inputs.storage ?? []).length === 0) return [];
  const files = new BoundFiles(inputs);
  const services = new Map(inputs.services.map((service) => [service.id, service]));
  const found = new Map<string, { bound: Bound; host: HostId; names: Set<string> }>();
  for (const { service: id, host } of placements) {
    const service = services.get(id);
    const bound = service?.count.perRole === undefined ? null : files.of(service);
    if (service === undefined || bound === null) continue;
    if (inputs.hosts.filter(({ roles }) => roles.includes(bound.role)).length < 2) continue;
    // Do not warn about an instance that has written nothing to its image's volumes, because it is not tied to its
    // host.
    if (bound.storage === null && bound.keepers.hosts?.has(host) !== true) continue;
    const key = `${bound.id} ${host}`;
    const entry = found.get(key) ?? { bound, host, names: new Set<string>() };
    entry.names.add(service.name);
    found.set(key, entry);
  }
  return [...found.values()].map(({ bound: { storage, path }, host, names }) => {
    const name = inputs.hosts.find(({ id }) => id === host)?.name ?? host.slice(0, 8);
    const who = [...names].toSorted(compareText).join(', ');
    const what = storage === null ? `${path}, a volume declared by its image` : path;
    return `${who}: only ${name} has the files (${what}); no other host can take over if it fails`;
  });
}
