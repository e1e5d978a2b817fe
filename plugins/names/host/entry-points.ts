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
    const entryPoint = (
      number: number,
      addresses: readonly string[],
      targets: readonly string[],
    ): EntryPoint => {
      return { key: String(number), protocol, port: number, addresses, targets, isExclusive };
    };
    const targets = targetsOf(port).map(({ to }) => to);
    const entryPoints = [
      entryPoint(port.number, [virtualAddress, advertise, tunnel?.address ?? []].flat(), targets),
    ];
    if (address !== undefined) {
      const key = `${address}:${port.container}`;
      entryPoints.push({ ...entryPoint(port.container, [address], targets), key });
    }
    if (port.fixed !== undefined && !isOfAnother(route, port.fixed, found.open)) {
      const { number } = port.fixed;
      const only = addressOf(port.fixed);
      const open = (fixed.get(itemOf(route)) ?? []).map(({ to }) => to);
      const others = new Set(
        found.open.flatMap((one) =>
          one.fixed.number === number ? (addressOf(one.fixed) ?? []) : [],
        ),
      );
      if (only === null) {
        const addresses = found.own.filter((one) => !others.has(one));
        entryPoints.push(entryPoint(number, addresses, open));
      }
      // IPv6 addresses are skipped, because the daemon proxies those connections itself.
      else if (isIpv4(only))
        entryPoints.push({ ...entryPoint(number, [only], open), key: `${only}:${number}` });
    }
    return entryPoints;
  });
}

/** Whether this host forwards the same published port to a different service. */
function isOfAnother(route: UsableRoute, fixed: FixedPort, open: readonly OpenPort[]): boolean {
  const key = openKey(fixed, route.port.protocol);
  return open.some((one) => one.key === key && itemOf(one.route) !== itemOf(route));
}
