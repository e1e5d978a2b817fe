/**
 * Finds services that publish the same host port, either on every host or on the same IP address. Only one service in
 * an environment can own such a port. Another service may still publish that port on just its own host: connections to
 * that host then reach the local service, and connections to other hosts reach the owner.
 */
import { compareText } from '../codec.ts';
import { isHostAddress } from './host-address.ts';
import type { Service } from '../objects.ts';
import { isServiceNumber } from './numbers.ts';
import { addressesOverlap, bindAddressOf, portText, type BindAddress } from './bind-addresses.ts';

export interface PortClash {
  /** The port in the format of `portText`, such as '8080/tcp'. */
  readonly port: string;
  readonly owner: Service;
  /** The second service, which requests a port that `owner` already has. */
  readonly other: Service;
}

interface Claimant {
  readonly service: Service;
  readonly place: BindAddress;
  /** Whether the port is published on every host. */
  readonly isShared: boolean;
  /** The port as shown in messages. */
  readonly text: string;
}

interface ClashOptions {
  /** Whether the service already had this port and therefore keeps it. Ties go to the first service by name. */
  readonly isFirst?: (service: Service, port: string) => boolean;
  /**
   * Whether some hosts may run an older release, in which a port published on every host cannot also be published by
   * another service on a single host. Defaults to false.
   */
  readonly isWide?: boolean;
}

/** Returns the port conflicts between services, sorted by port and service name. */
export function clusterPortClashes(
  services: Iterable<Service>,
  { isFirst = () => false, isWide = false }: ClashOptions = {},
): readonly PortClash[] {
  const claims = new Map<string, { readonly claimants: Claimant[]; isShared: boolean }>();
  for (const service of services) {
    for (const { host, ...port } of service.ports) {
      if (host === undefined) continue;
      const key = `${host}/${port.protocol}`;
      const claim = claims.get(key) ?? { claimants: [], isShared: false };
      claims.set(key, claim);
      const reach = service.publish?.[port.name];
      const text = portText(service, { ...port, host });
      const isShared = reach === 'cluster';
      claim.claimants.push({ service, place: bindAddressOf(reach), isShared, text });
      claim.isShared ||= isShared;
    }
  }
  const clashes: PortClash[] = [];
  for (const [port, { claimants, isShared }] of claims) {
    if (claimants.length < 2) continue;
    const sorted = claimants.toSorted(
      ({ service: a }, { service: b }) =>
        Number(isFirst(b, port)) - Number(isFirst(a, port)) ||
        compareText(a.name, b.name) ||
        compareText(a.id, b.id),
    );
    // Ports 20000 to 29999 are cluster ports, which every host forwards to the owning service wherever it runs, so the
    // stricter conflict rule applies to them.
    const isOld = isWide || isServiceNumber(Number.parseInt(port, 10));
    clashes.push(...clashesAmong(sorted, isOld ? legacyConflictRule(isShared) : areSamePort));
  }
  return clashes.toSorted(
    (a, b) => compareText(a.port, b.port) || compareText(a.other.name, b.other.name),
  );
}

type ConflictRule = (a: Claimant, b: Claimant) => boolean;

const areSamePort: ConflictRule = (a, b) =>
  a.isShared || b.isShared
    ? a.isShared && b.isShared
    : isHostAddress(a.place) && a.place === b.place;

/**
 * Returns the stricter rule that older releases use to detect port conflicts: overlapping addresses conflict if any
 * service publishes the port on every host (`isShared`), or if either port is bound to a specific IP address, which
 * could be on any host.
 */
function legacyConflictRule(isShared: boolean): ConflictRule {
  return ({ place: a }, { place: b }) =>
    (isShared || isHostAddress(a) || isHostAddress(b)) && addressesOverlap(a, b);
}

function clashesAmong(sorted: readonly Claimant[], doClash: ConflictRule): readonly PortClash[] {
  const owners: Claimant[] = [];
  return sorted.flatMap((one) => {
    const owner = owners.find((other) => other.service !== one.service && doClash(other, one));
    if (owner !== undefined) return [{ port: one.text, owner: owner.service, other: one.service }];
    owners.push(one);
    return [];
  });
}

export function describePortClash({ port, owner, other }: PortClash): string {
  return `service ${other.name}: port ${port} belongs to service ${owner.name}`;
}

export function formatPortClash(clash: PortClash): string {
  return `${describePortClash(clash)}; publish another`;
}
