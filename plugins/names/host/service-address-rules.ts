/**
 * Generates the iptables rules for service addresses, on which a service answers under its container port numbers. No
 * side effects.
 *
 * The kernel checks rules one by one, so the OWN chain dispatches by address to one of 64 subchains. Other traffic
 * passes a single rule. Traffic to a service passes at most 64 plus the rules of its subchain: 35 for 1,000 single-port
 * services, or 340 at the limit of 10,000.
 *
 * A service address is local, so that host processes can route to it. With the private network, undeclared ports are
 * translated to a local container or to the service's alias on another host, whose ANY chain leads to its containers.
 * Traffic without a target must not reach a host process, so it goes to the NONE chain and from there to a closed port.
 */
import { linkLocalNetwork } from '../../../crdt/addresses/service-address.ts';
import { balance, targetsOf, spread, samePort } from './balance.ts';
import type { RuleInputs, ChainRules } from './rule-inputs.ts';
import type { UsableRoute, OtherPorts } from './usable-routes.ts';
import {
  aliasBlockOf,
  aliasOf,
  tunnelInterfaceOf,
} from '../../../crdt/addresses/tunnel-address.ts';

/** The number of /24 blocks per subchain. */
const partBlocks = 4;
/** A port on the virtual address on which nothing listens, so the kernel refuses connections to it. */
const idlePort = 1;

interface ServiceAddressRules extends ChainRules {
  /** The additional chains in the nat table. */
  readonly chains: readonly string[];
}

export function serviceAddressRules(
  chains: { readonly nat: string; readonly post: string; readonly forward: string },
  inputs: RuleInputs,
): ServiceAddressRules {
  const { routes, virtualAddress, otherPorts = [] } = inputs;
  const services = byAddress(routes, otherPorts);
  const undeclared = new Map(otherPorts.map((one) => [one.address, one]));
  if (services.size === 0) return { nat: [], post: [], forward: [], chains: [] };
  const named = (purpose: string): string => chains.nat.replace('-NAT-', `-${purpose}-`);
  const [own, none] = [named('OWN'), named('NONE')];
  const parts = new Map<number, string[]>();
  for (const [address, ports] of services) {
    const part = Math.floor(Number(address.split('.')[2]) / partBlocks);
    const chain = named(`OWN${part}`);
    const destination = `-d ${address}/32`;
    const rules = parts.get(part) ?? [];
    parts.set(part, rules);
    for (const route of ports) {
      const entrance = { chain, port: route.port.container, destination };
      rules.push(...balance(entrance, route, targetsOf(route.port)));
    }
    const { local = [], remote = [] } = undeclared.get(address) ?? {};
    const targets = [...samePort(local, true), ...samePort(remote, false)];
    if (targets.length > 0) rules.push(...spread(chain, [destination], targets));
    else rules.push(`-A ${chain} ${destination} -j ${none}`);
  }
  const jumps = [...parts.keys()].map(
    (part) => `-A ${own} -d 169.254.${part * partBlocks}.0/22 -j ${named(`OWN${part}`)}`,
  );
  const tunneled = tunnelRules({ ...chains, any: named('ANY') }, inputs);
  return {
    nat: [
      ...tunneled.nat,
      `-A ${chains.nat} -d ${linkLocalNetwork} -j ${own}`,
      ...jumps,
      ...[...parts.values()].flat(),
      ...['tcp', 'udp'].map(
        (protocol) =>
          `-A ${none} -p ${protocol} -j DNAT --to-destination ${virtualAddress}:${idlePort}`,
      ),
    ],
    // Host processes use the virtual address as their source, which other hosts cannot reply to, so masquerade it.
    post: [`-A ${chains.post} -s ${virtualAddress}/32 ! -o lo -j MASQUERADE`, ...tunneled.post],
    forward: [
      ...tunneled.forward,
      `-A ${chains.forward} -m conntrack --ctstate DNAT --ctorigdst ${linkLocalNetwork} -j ACCEPT`,
    ],
    chains: [
      own,
      none,
      ...tunneled.chains,
      ...[...parts.keys()].map((part) => named(`OWN${part}`)),
    ],
  };
}

function tunnelRules(
  { nat, post, forward, any }: Readonly<Record<keyof ChainRules | 'any', string>>,
  { tunnel, hostId, otherPorts = [] }: RuleInputs,
): ServiceAddressRules {
  if (tunnel === undefined) return { nat: [], post: [], forward: [], chains: [] };
  const [link, block] = [tunnelInterfaceOf(hostId), aliasBlockOf(tunnel)];
  return {
    nat: [
      `-A ${nat} -d ${block} -i ${link} -j ${any}`,
      ...otherPorts.flatMap(({ address, inbound }) =>
        spread(any, [`-d ${aliasOf(tunnel, address)}/32`], samePort(inbound, false)),
      ),
    ],
    // A peer accepts only this host's own address as a source.
    post: [`-A ${post} -o ${link} -m conntrack --ctstate DNAT -j MASQUERADE`],
    forward: [tunnel, block].map(
      (one) => `-A ${forward} -m conntrack --ctstate DNAT --ctorigdst ${one} -j ACCEPT`,
    ),
    chains: [any],
  };
}

/** Groups routes by service address, sorted by address. If a container port has several names, the first is used. */
export function byAddress(
  routes: readonly UsableRoute[],
  otherPorts: readonly OtherPorts[] = [],
): ReadonlyMap<string, readonly UsableRoute[]> {
  const found = new Map<string, UsableRoute[]>(otherPorts.map(({ address }) => [address, []]));
  for (const route of routes) {
    const { address, port } = route;
    if (address === undefined) continue;
    const known = found.get(address) ?? [];
    found.set(address, known);
    const isSame = ({ port: other }: UsableRoute): boolean =>
      other.container === port.container && other.protocol === port.protocol;
    if (!known.some(isSame)) known.push(route);
  }
  return new Map([...found].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
