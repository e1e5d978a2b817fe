/** Labels of our containers: how they are found again, and what was wanted when they were made. */
import type { HostId, ClusterId } from '../../crdt/ids.ts';

export const label = {
  cluster: 'trellis.cluster',
  host: 'trellis.host',
  env: 'trellis.env',
  service: 'trellis.service',
  serviceId: 'trellis.service-id',
  instance: 'trellis.instance',
  /** Hash of the desired instance. */
  spec: 'trellis.spec',
  /** Fixed address and published ports, which this host added. */
  bind: 'trellis.bind',
  /** Only on what is exclusive: the lease under whose gate it is. */
  lease: 'trellis.lease',
  /** Only on what shares the network or processes of other containers: their ids. */
  joined: 'trellis.joined',
  /** Only on jobs: the run that the container is for. */
  run: 'trellis.run',
  /** On volumes: where they are inside. */
  path: 'trellis.path',
  /** On NFS and CIFS volumes, in place of `host`: the ID of the host. */
  networkVolume: 'trellis.network-volume',
  /** Under which its address and hosts file are kept, see `places.ts`. Absent: under its instance. */
  place: 'trellis.place',
  /** Which revision of its service it is. */
  revision: 'trellis.revision',
  /** Ports and health check of the description that it was made from. */
  serves: 'trellis.serves',
  /** Only on containers that run the command before a change: which one. */
  before: 'trellis.before',
} as const;

export interface Self {
  readonly clusterId: ClusterId;
  readonly hostId: HostId;
}

export function isOurs(labels: Readonly<Record<string, string>>, self: Self): boolean {
  return (
    labels[label.cluster] === self.clusterId &&
    labels[label.host] === self.hostId &&
    labels[label.instance] !== undefined
  );
}

export function containerNameOf(self: Self, instance: string): string {
  return `trellis-${self.clusterId.slice(0, 8)}-${instance}`;
}

/**
 * Could we have given it this name? What an operator has renamed, or made of a committed image, has our labels and another
 * name, and is theirs.
 */
export function isOwnName(
  name: string,
  labels: Readonly<Record<string, string>>,
  self: Self,
): boolean {
  const stem = containerNameOf(self, `${labels[label.service] ?? ''}-`);
  return name.startsWith(stem) && ownEnd.test(name.slice(stem.length));
}

const ownEnd = /^([0-9a-f]+-)?\d+(\.next|\.old(\.[0-9a-f]+)?)?$/;

/** Addresses in the labels of our containers, by place. */
export function claimsOf(
  containers: readonly { readonly labels: Readonly<Record<string, string>> }[],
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
