/** The Docker labels that identify Trellis containers and record the desired state that they were created from. */
import type { HostId, ClusterId } from '../../crdt/ids.ts';
import { createHash } from 'node:crypto';

export const label = {
  cluster: 'trellis.cluster',
  host: 'trellis.host',
  env: 'trellis.env',
  service: 'trellis.service',
  serviceId: 'trellis.service-id',
  instance: 'trellis.instance',
  /** The hash of the configuration that the container was created from. */
  spec: 'trellis.spec',
  /** The fixed address and published ports that this host assigned. */
  bind: 'trellis.bind',
  /** Set only on containers that run under a lease: the name of that lease. */
  lease: 'trellis.lease',
  /** Set only on containers that join other containers' namespaces: the IDs of those other containers. */
  joined: 'trellis.joined',
  /** On jobs only: the number of the run that the container belongs to. */
  run: 'trellis.run',
  /** On volumes only: the mount path inside the container. */
  path: 'trellis.path',
  /** On NFS and CIFS volumes, in place of `host`: the ID of the host. */
  networkVolume: 'trellis.network-volume',
  /**
   * The key under which the container's address and hosts file are stored (see `address-keys.ts`). Defaults to the instance
   * name.
   */
  place: 'trellis.place',
  /** The service revision that the container was created from. */
  revision: 'trellis.revision',
  /** The ports and health check that the container was created with. */
  serves: 'trellis.serves',
  /** Set only on a container that runs a command before a rollout, such as a database migration. Identifies the rollout. */
  before: 'trellis.before',
} as const;

export interface Self {
  readonly clusterId: ClusterId;
  readonly hostId: HostId;
}

export type Labels = Readonly<Record<string, string>>;

export function isOfHost(labels: Labels, self: Self): boolean {
  return labels[label.cluster] === self.clusterId && labels[label.host] === self.hostId;
}

export function isOurs(labels: Labels, self: Self): boolean {
  return isOfHost(labels, self) && labels[label.instance] !== undefined;
}

export function hostFilter({ clusterId, hostId }: Self): string[] {
  return [`${label.cluster}=${clusterId}`, `${label.host}=${hostId}`];
}

/** Returns the container's fixed IP address, or '' if its labels have none. */
export function addressIn(labels: Labels): string {
  return labels[label.bind]?.split(' ')[0] ?? '';
}

export function containerNameOf(self: Self, instance: string): string {
  return `trellis-${self.clusterId.slice(0, 8)}-${instance}`;
}

/**
 * Whether Trellis could have given a container this name. A container that was renamed or created from a committed
 * image has Trellis labels but a different name, and is left alone.
 */
export function isOwnName(name: string, labels: Labels, self: Self): boolean {
  const stem = containerNameOf(self, `${labels[label.service] ?? ''}-`);
  return name.startsWith(stem) && ownEnd.test(name.slice(stem.length));
}

const ownEnd = /^([0-9a-f]+-)?\d+(\.next|\.old(\.[0-9a-f]+)?)?$/;

/**
 * Returns the IP addresses recorded in the labels of Trellis containers, by the key under which each is allocated (see
 * `address-keys.ts`).
 */
export function claimsOf(
  containers: readonly { readonly labels: Labels }[],
  self: Self,
): Map<string, string> {
  const claims = new Map<string, string>();
  for (const { labels } of containers) {
    const address = labels[label.bind]?.split(' ')[0];
    if (isOurs(labels, self) && address !== undefined)
      claims.set(labels[label.place] ?? labels[label.instance] ?? '', address);
  }
  return claims;
}

/** Returns the part of a volume's name that is the same for all mounts of one share, regardless of their options. */
export function shareMark({ device }: { readonly device: string }): string {
  return `-share-${shortHash(device)}-`;
}

export function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}
