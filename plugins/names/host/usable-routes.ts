/**
 * Validates the routes in the desired state before they become iptables rules. Some values are reported by other hosts,
 * and the rules are text for tools that run as root, so only exact addresses, numbers and plain names are let through.
 */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { DesiredView, ItemFailure } from '../../api.ts';
import { compareText } from '../../../crdt/codec.ts';
import { octetsOf } from '../../../crdt/addresses/networks.ts';
import { isPort } from '../../shared/network-rules.ts';
import type { ServiceRoute, RoutePort } from '../../routes-api.ts';

export interface UsableRoute {
  readonly service: string;
  /** The service's dedicated address, if it has one. */
  readonly address?: string;
  readonly port: RoutePort;
}

/** The route for all undeclared ports of a service. */
export type OtherPorts = NonNullable<ServiceRoute['otherPorts']> & { readonly address: string };

/** The maximum number of ports that one host forwards. Further ports are skipped and reported. */
const routesMax = 10_000;
const targetsMax = 256;
const commentCharsMax = 200;

export interface UsableRoutes {
  /** The routes sorted by port number and protocol, so that the result does not depend on the input order. */
  readonly routes: readonly UsableRoute[];
  readonly failures: readonly ItemFailure[];
}

export function usableRoutes(view: Pick<DesiredView, 'routes' | 'advertise'>): UsableRoutes {
  const failures: ItemFailure[] = [];
  const byNumber = new Map<string, UsableRoute>();
  const all = view.routes.flatMap(({ service, address, ports }) =>
    ports.map((port) => ({
      service,
      ...(address !== undefined && isLinkLocal(address) ? { address } : {}),
      port,
    })),
  );
  all.sort(
    (a, b) =>
      compareText(a.service, b.service) ||
      compareText(a.port.name, b.port.name) ||
      a.port.number - b.port.number,
  );
  for (const route of all) {
    const fail = (code: string, message: string): void =>
      void failures.push({ item: itemOf(route), code, message, isTransient: false });
    const reason = unusable(route);
    const other = byNumber.get(keyOf(route));
    if (reason !== null) fail('INVALID', `${reason}; the port is not forwarded`);
    else if (other)
      fail(
        'CONFLICT',
        `cluster port ${route.port.number} is already forwarded to ${itemOf(other)}; give one of them a different number`,
      );
    else if (byNumber.size >= routesMax)
      fail('INVALID', `the limit of ${routesMax} ports is exceeded; the port is not forwarded`);
    else byNumber.set(keyOf(route), { ...route, port: cleaned(route.port, view.advertise) });
  }
  const routes = [...byNumber.values()];
  routes.sort(
    (a, b) => a.port.number - b.port.number || compareText(a.port.protocol, b.port.protocol),
  );
  return { routes, failures };
}

/**
 * Whether the service also publishes its cluster-wide port number as a host port. Conflicts with other programs are
 * then handled as for any published port.
 */
export function isChosen({ port: { fixed, number } }: UsableRoute): boolean {
  return fixed?.number === number && !isHostAddress(fixed.reach);
}

/** Returns a route's key, such as 'tcp/8080'. */
export function keyOf({ port }: UsableRoute): string {
  return `${port.protocol}/${port.number}`;
}

export function itemOf({ service, port }: UsableRoute): string {
  return `${service}/${port.name}`;
}

export function isIpv4(text: string): boolean {
  return octetsOf(text) !== null;
}

export function isLoopback(address: string): boolean {
  return address.startsWith('127.');
}

export function isLinkLocal(address: string): boolean {
  return isIpv4(address) && address.startsWith('169.254.');
}

export function isSubnet(text: string): boolean {
  const [address = '', length = ''] = text.split('/');
  return (
    isIpv4(address) && /^([1-9]|[12]\d|3[0-2])$/.test(length) && text === `${address}/${length}`
  );
}

/** Sanitizes text for a rule comment, so that it cannot end the quotes or the line and fits the kernel's length limit. */
export function sanitizeComment(text: string): string {
  return text.replaceAll(/[^A-Za-z0-9/._-]/g, '_').slice(0, commentCharsMax);
}

function unusable({ port }: UsableRoute): string | null {
  const numbers = [port.number, port.container, ...Object.values(port.inside ?? {})];
  const invalid = numbers.find((one) => !isPort(one));
  if (invalid !== undefined) return `${invalid} is not a valid port number`;
  if (port.protocol !== 'tcp' && port.protocol !== 'udp')
    return `unknown protocol ${String(port.protocol)}`;
  return null;
}

export function otherPortsOf({ routes }: Pick<DesiredView, 'routes'>): readonly OtherPorts[] {
  return routes.flatMap(({ address = '', otherPorts }) => {
    if (otherPorts === undefined || !isLinkLocal(address)) return [];
    const { local, remote, inbound, isExclusive } = otherPorts;
    return {
      address,
      local: usable(local),
      remote: usable(remote),
      inbound: usable(inbound),
      isExclusive,
    };
  });
}

function usable(addresses: readonly string[]): readonly string[] {
  return [...new Set(addresses.filter(isIpv4))].toSorted(compareText).slice(0, targetsMax);
}

/**
 * Cleans a port's target addresses: removes invalid ones, removes this host from the remote targets, and sorts and
 * truncates each list.
 */
function cleaned(port: RoutePort, advertise: string): RoutePort {
  return {
    ...port,
    local: usable(port.local),
    ...(port.inbound === undefined ? {} : { inbound: usable(port.inbound) }),
    remote: usable(port.remote).filter((address) => address !== advertise),
  };
}

/**
 * Makes routes to containers on the host's network use the cluster's virtual address, which is on lo, instead of this
 * host's advertised address. This is needed behind 1:1 NAT, as in clouds, where the advertised address is not local and
 * traffic to it would leave the host.
 */
export function withVirtualAddress(
  routes: readonly UsableRoute[],
  { advertise, virtualAddress }: Pick<DesiredView, 'advertise' | 'virtualAddress'>,
): readonly UsableRoute[] {
  const here = (addresses: readonly string[]): readonly string[] =>
    addresses.map((address) => (address === advertise ? virtualAddress : address));
  return routes.map((route) => {
    const { local, inbound } = route.port;
    const port = { ...route.port, local: here(local), ...(inbound && { inbound: here(inbound) }) };
    return { ...route, port };
  });
}
