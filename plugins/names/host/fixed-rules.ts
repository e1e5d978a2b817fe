/**
 * Generates the iptables rules for the host ports that services publish. No side effects.
 *
 * A host-only port is forwarded to the container on that host. A port that is published cluster-wide is forwarded from
 * every host to all live instances, using the service's internal port number for remote ones. Traffic to another host
 * is masqueraded so that replies come back this way, while local traffic keeps the client's address. A port on a
 * specific address is forwarded to all instances too, but only by the host that has that address.
 */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { balance, inboundTargetsOf, targetsOf, type Target, type Entrance } from './balance.ts';
import type { OpenPort, RuleInputs, ChainRules } from './rule-inputs.ts';
import type { PortBinding } from './reserved-ports.ts';
import { isIpv4, type UsableRoute, isLoopback } from './usable-routes.ts';
import { isPort } from '../../shared/network-rules.ts';
import type { RoutePort, FixedPort } from '../../routes-api.ts';

/**
 * Picks the published ports to open on this host. If two services use the same number, a host-only port wins over a
 * cluster-wide one, and otherwise the first service wins. Ports on a specific address are sorted first, because the
 * first matching rule applies.
 */
export function openPortsOf(routes: readonly UsableRoute[]): readonly OpenPort[] {
  const open = new Map<string, OpenPort>();
  const isEverywhere = ({ port }: UsableRoute): number => Number(port.fixed?.reach === 'cluster');
  for (const route of routes.toSorted((a, b) => isEverywhere(a) - isEverywhere(b))) {
    const { fixed, protocol } = route.port;
    if (fixed === undefined || !isPort(fixed.number)) continue;
    const key = openKey(fixed, protocol);
    if (open.has(key)) continue;
    const targets = fixedTargetsOf(route.port);
    if (targets.length > 0) open.set(key, { route, fixed, key, targets });
  }
  const isAnywhere = ({ fixed }: OpenPort): number => Number(addressOf(fixed) === null);
  return [...open.values()].toSorted((a, b) => isAnywhere(a) - isAnywhere(b));
}

/** Returns the only address that a port is open on, or null if it is open on several. */
export function addressOf({ reach }: FixedPort): string | null {
  if (reach === 'loopback') return '127.0.0.1';
  return isHostAddress(reach) ? reach : null;
}

/** Returns the socket address that a published port occupies. */
export function bindingOf(
  fixed: FixedPort,
  protocol: 'tcp' | 'udp',
  advertise: string,
): PortBinding {
  const { number: port, isPublic } = fixed;
  const only = addressOf(fixed);
  if (only !== null) return { protocol, port, address: only, isAlone: true };
  return { protocol, port, address: isPublic ? '0.0.0.0' : advertise };
}

/** Returns a port's key, such as 'tcp/8080', or 'tcp/8080 at 192.168.1.5' for a specific address. */
export function openKey(fixed: FixedPort, protocol: string): string {
  const address = addressOf(fixed);
  return `${protocol}/${fixed.number}${address === null ? '' : ` at ${address}`}`;
}

/** Returns the destinations that a published port is forwarded to, or an empty list if there are none. */
function fixedTargetsOf(port: RoutePort): readonly Target[] {
  const own = inboundTargetsOf(port);
  const reach = port.fixed?.reach;
  const all = reach === 'cluster' || isHostAddress(reach) ? targetsOf(port) : own;
  // Fall back to local instances that are about to start, so that the route is ready for them.
  return all.length === 0 ? own : all;
}

/** Whether the port is also reachable on 127.0.0.1, which requires `route_localnet` on the bridge. */
export function isOnLoopback({ reach, isPublic }: OpenPort['fixed'], advertise: string): boolean {
  return !isHostAddress(reach) && (reach === 'loopback' || isPublic || isLoopback(advertise));
}

export function fixedRules(
  chains: { readonly nat: string; readonly post: string; readonly forward: string },
  inputs: RuleInputs,
): ChainRules {
  const rules = { nat: [] as string[], post: [] as string[], forward: [] as string[] };
  for (const { route, fixed, targets: all } of inputs.open) {
    const { protocol, number } = route.port;
    for (const { targets, ...entrance } of entrancesOf(fixed, all, inputs))
      rules.nat.push(
        ...balance({ chain: chains.nat, port: fixed.number, ...entrance }, route, targets),
      );
    const translated = `-m conntrack --ctstate DNAT --ctorigdstport ${fixed.number}`;
    rules.forward.push(`-A ${chains.forward} -p ${protocol} ${translated} -j ACCEPT`);
    if (all.some(({ isLocal }) => !isLocal)) {
      const elsewhere = `-p ${protocol} -m ${protocol} --dport ${number}`;
      rules.post.push(`-A ${chains.post} ${elsewhere} ${translated} -j MASQUERADE`);
    }
  }
  return rules;
}

type FixedEntrance = Omit<Entrance, 'chain' | 'port'> & { readonly targets: readonly Target[] };

/** Returns the host addresses that a port is open on, with the targets for each. */
function entrancesOf(
  { reach, isPublic }: OpenPort['fixed'],
  targets: readonly Target[],
  { advertise, isAdvertiseLocal, isLoopbackLed, tunnel }: RuleInputs,
): FixedEntrance[] {
  const toLocal = { match: '-m addrtype --dst-type LOCAL', targets };
  // Only IPv4 addresses get rules; IPv6 is relayed (see `ipv6-ports.ts`). The address may move between
  // hosts, so the rule matches only while it is local.
  if (isHostAddress(reach))
    return isIpv4(reach) ? [{ ...toLocal, destination: `-d ${reach}/32` }] : [];
  if (!isLoopbackLed && (reach === 'loopback' || isLoopback(advertise))) return [];
  if (reach === 'loopback') {
    // Match only local sources, so that a container cannot forge packets to 127.0.0.1.
    const match = '-m addrtype --src-type LOCAL';
    return [{ destination: '-d 127.0.0.1/32', match, targets }];
  }
  if (isPublic) {
    const own = isLoopbackLed ? targets.filter(({ isLocal }) => isLocal) : [];
    if (own.length === targets.length) return [{ ...toLocal, destination: '' }];
    // The kernel does not route packets from 127.0.0.1 to other hosts, so only local targets apply (see
    // `reserved-ports.ts`).
    const loopback = { destination: '-d 127.0.0.0/8', targets: own };
    return [{ ...toLocal, destination: '! -d 127.0.0.0/8' }, ...(own.length > 0 ? [loopback] : [])];
  }
  if (isAdvertiseLocal || isLoopback(advertise))
    return [advertise, tunnel ?? []]
      .flat()
      .map((one) => ({ destination: `-d ${one}/32`, targets }));
  return [{ ...toLocal, destination: '! -d 127.0.0.0/8' }];
}
