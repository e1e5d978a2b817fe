/**
 * Lists the addresses and ports on this host through which clients reach each service, and where their connections are
 * currently forwarded. No side effects.
 */
import type { DesiredView } from '../../api.ts';
import { targetsOf } from './balance.ts';
import { addressOf, openKey } from './fixed-rules.ts';
import type { OpenPort } from './rule-inputs.ts';
import { isIpv4, type UsableRoute, itemOf, withVirtualAddress } from './usable-routes.ts';
import type { FixedPort } from '../../routes-api.ts';

export interface EntryPoint {
  /** The key under which this entry point's targets are saved: the port, or 'address:port' for a specific address. */
  readonly key: string;
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** The addresses on this host at which clients reach the port. */
  readonly addresses: readonly string[];
  /** The current targets, each as 'address:port'. */
  readonly targets: readonly string[];
  readonly isExclusive: boolean;
}

/**
 * Lists all addresses and ports through which clients reach services on this host. `own` contains this host's
 * addresses.
 */
export function entryPointsOf(
  view: DesiredView,
  found: {
    readonly routes: readonly UsableRoute[];
    readonly open: readonly OpenPort[];
    readonly own: readonly string[];
  },
): EntryPoint[] {
  const { virtualAddress, advertise, tunnel } = view;
  const routes = found.own.includes(advertise)
    ? found.routes
    : withVirtualAddress(found.routes, view);
  const fixed = new Map(found.open.map(({ route, targets }) => [itemOf(route), targets]));
  return routes.flatMap((route): EntryPoint[] => {
    const { address, port } = route;
    const { protocol, isExclusive = false } = port;
    const targets = targetsOf(port).map(({ to }) => to);
    const shared = { protocol, isExclusive, targets };
    const addresses = [virtualAddress, advertise, tunnel?.address ?? []].flat();
    const entryPoints = [{ ...shared, key: String(port.number), port: port.number, addresses }];
    if (address !== undefined) {
      const key = `${address}:${port.container}`;
      entryPoints.push({ ...shared, key, port: port.container, addresses: [address] });
    }
    if (port.fixed === undefined || isOfAnother(route, port.fixed, found.open)) return entryPoints;
    const { number } = port.fixed;
    const only = addressOf(port.fixed);
    const open = (fixed.get(itemOf(route)) ?? []).map(({ to }) => to);
    const published = { ...shared, port: number, targets: open };
    if (only === null) {
      const others = found.open.filter((one) => one.fixed.number === number);
      const free = found.own.filter((own) => !others.some((one) => addressOf(one.fixed) === own));
      entryPoints.push({ ...published, key: String(number), addresses: free });
    }
    // IPv6 addresses are skipped, because their proxies connect to the cluster port.
    else if (isIpv4(only))
      entryPoints.push({ ...published, key: `${only}:${number}`, addresses: [only] });
    return entryPoints;
  });
}

/** Whether this host forwards the same published port to a different service. */
function isOfAnother(route: UsableRoute, fixed: FixedPort, open: readonly OpenPort[]): boolean {
  const key = openKey(fixed, route.port.protocol);
  return open.some((one) => one.key === key && itemOf(one.route) !== itemOf(route));
}
