/**
 * Warns when a port published on every host reaches a different service on some host or address, or may keep a
 * host-network process from listening.
 */
import {
  areNarrowPortsUnknown,
  claimsWith,
  hasImagePorts,
} from '../../../crdt/addresses/host-claims.ts';
import { bracketed, isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';

/** Maps a port such as '8080/tcp' to the service that publishes it cluster-wide. */
type Owners = ReadonlyMap<string, Service>;

export function portWarnings(
  { services, hosts, images }: PlanInputs,
  placements: readonly Placement[],
): readonly string[] {
  const owners = ownersOf(services);
  if (owners.size === 0 || areNarrowPortsUnknown(hosts)) return [];
  const claimsOf = claimsWith(images, hosts);
  const placed = new Set(placements.map(({ service }) => service));
  return services
    .filter(({ id }) => placed.has(id))
    .flatMap((service) => {
      const exposed = hasImagePorts(service) ? claimsOf(service) : [];
      // This is not an error, because many images expose ports that they never use.
      const ofImage = exposed
        .filter(({ key }) => owners.has(key))
        .map(
          ({ key }) =>
            `${service.name} may be unable to use port ${key.split('/')[0]}, which its image declares: that port routes to ${owners.get(key)?.name} on every host. Use \`expose\` to list the ports that ${service.name} needs`,
        );
      const split = service.ports.flatMap((port) => splitPortWarning(service, port, owners) ?? []);
      return [...ofImage, ...split];
    });
}

function ownersOf(services: readonly Service[]): Owners {
  const owners = new Map<string, Service>();
  for (const service of services)
    for (const { name, host, protocol } of service.ports)
      if (host !== undefined && service.publish?.[name] === 'cluster')
        owners.set(`${host}/${protocol}`, service);
  return owners;
}

function splitPortWarning(
  { id, name, publish }: Service,
  port: Service['ports'][number],
  owners: Owners,
): string | null {
  const owner = owners.get(`${port.host}/${port.protocol}`);
  const reach = publish?.[port.name];
  if (owner === undefined || owner.id === id || reach === 'cluster') return null;
  if (isHostAddress(reach))
    return `port ${port.host} routes to ${name} at ${bracketed(reach)}, and to ${owner.name} at all other addresses`;
  return reach === 'loopback'
    ? `port ${port.host} routes to ${name} at 127.0.0.1 on the host where it runs, and to ${owner.name} at all other addresses`
    : `port ${port.host} routes to ${name} on the host where it runs, and to ${owner.name} on all other hosts`;
}
