/** Determines which ports of a service can be opened in a browser. */
import { bracketed, isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { LiveHost } from '../../answers/live.ts';
import type { ServiceDetails } from '../../answers/service.ts';

type Port = ServiceDetails['ports'][number];

function isPublished({ host, protocol, expose }: Port): boolean {
  return host !== null && protocol === 'tcp' && expose === 'public';
}

/** Formats a port, such as '8080 → 80' for a host port and its container port. */
export function formatPort({ host, container, protocol }: Port): string {
  const inside = protocol === 'tcp' ? `${container}` : `${container}/${protocol}`;
  return host === null ? inside : `${host} → ${inside}`;
}

/**
 * The default ports of SQL Server, Oracle, MySQL, PostgreSQL, Redis, PgBouncer, Cassandra, Memcached and MongoDB. A
 * browser cannot use them, and they should not be public.
 */
export const databasePorts = new Set([1433, 1521, 3306, 5432, 6379, 6432, 9042, 11211, 27017]);

/** Returns the TCP ports that could be published for browsers, or an empty list if the service has a published port. */
export function unpublishedPorts(ports: readonly Port[]): readonly Port[] {
  if (ports.some(isPublished)) return [];
  return ports.filter(
    ({ protocol, container }) => protocol === 'tcp' && !databasePorts.has(container),
  );
}

export interface OpenPort {
  /** The published port number, such as 8080. */
  readonly port: number;
  readonly address: string;
}

/**
 * Returns the URLs of a service's published ports. A port that is published on several hosts gets the address of the host
 * that serves the web UI (`here`), which is null unless that host has the service's role. Other ports get the address of a
 * host that runs the service.
 */
export function openPorts(
  { ports, spec }: Pick<ServiceDetails, 'ports'> & { readonly spec: Pick<Service, 'publish'> },
  around: {
    readonly here: string | null;
    /** The names of the hosts that run the service. */
    readonly runs: readonly string[];
    readonly hosts: readonly Pick<LiveHost, 'name' | 'addresses'>[];
  },
): readonly OpenPort[] {
  const there = around.runs
    .flatMap((name) => around.hosts.find((host) => host.name === name)?.addresses.slice(0, 1) ?? [])
    .map((address) => (address.includes(':') ? `[${address}]` : address))[0];
  return ports.flatMap((one) => {
    const { name, host: port, container } = one;
    const reach = spec.publish?.[name];
    const isBound = isHostAddress(reach) && one.protocol === 'tcp';
    if (port === null || !(isBound || isPublished(one))) return [];
    const host = isHostAddress(reach)
      ? bracketed(reach)
      : reach === 'cluster'
        ? (around.here ?? there)
        : there;
    if (host === undefined) return [];
    const scheme = [port, container].some((one) => one === 443 || one === 8443) ? 'https' : 'http';
    return [{ port, address: `${scheme}://${host}:${port}/` }];
  });
}
