/**
 * The input for the map: the hosts, services and storage as one host sees them. Names are unique per kind and
 * environment.
 */
import type { HostRow } from '../answers/host.ts';
import type { ServiceRow } from '../answers/service.ts';

export interface KnownHost extends Pick<HostRow, 'name' | 'state' | 'roles'> {
  /** When the host went offline, in ISO 8601 format. Null if it is online or has never been seen. */
  readonly silentSince: string | null;
  readonly address: string | null;
  readonly meta: Readonly<Record<string, string>>;
}

/**
 * Which host holds the lease (the exclusive right to run a service or use a storage), and which hosts could take it
 * over.
 */
export interface KnownLease {
  readonly holder: string | null;
  /** The hosts that would take over the lease if its holder failed, best first. */
  readonly next: readonly string[];
}

export interface KnownService extends Pick<
  ServiceRow,
  'name' | 'role' | 'condition' | 'desired' | 'running'
> {
  /** The hosts on which an instance is running or starting. */
  readonly on: readonly string[];
  /** The maximum number of hosts that should have an instance. */
  readonly hostsMax: number;
  readonly uses: readonly string[];
  /** The name of the storage that the service uses, or null if it uses none. */
  readonly storage: string | null;
  readonly lease: KnownLease | null;
}

export interface KnownStorage {
  readonly name: string;
  readonly role: string;
  /**
   * How the storage is distributed. `copied`: replicated to the other hosts of its role. `shared`: all hosts see the
   * same directory. `local`: neither replicated nor shared.
   */
  readonly kind: 'copied' | 'shared' | 'local';
  readonly activeOn: string | null;
  /** The other hosts on which the storage could be used, because they have the role that it is assigned to. */
  readonly others: readonly {
    readonly host: string;
    readonly hasFiles: boolean;
    readonly isInSync: boolean;
  }[];
  readonly lease: KnownLease | null;
}

export type KnownWorkload = KnownService | KnownStorage;
export type MapItem = KnownHost | KnownWorkload;

export interface MapInput {
  readonly cluster: string;
  readonly env: string;
  readonly at: string;
  readonly seenBy: string;
  readonly hosts: readonly KnownHost[];
  readonly services: readonly KnownService[];
  readonly storage: readonly KnownStorage[];
}

export function isHost(thing: MapItem): thing is KnownHost {
  return 'state' in thing;
}

export function isService(thing: MapItem): thing is KnownService {
  return 'condition' in thing;
}

export function boxId(thing: MapItem): string {
  const { name } = thing;
  if (isHost(thing)) return `host/${name}`;
  return isService(thing) ? `service/${name}` : `storage/${name}`;
}
