/**
 * Generates the iptables-restore input that forwards cluster-wide port numbers to services. No side effects.
 *
 * Chain names include the host ID, so that several daemons can share a machine:
 * - NAT, from PREROUTING and OUTPUT: forwards a port on the virtual address to any live target, and a port on the
 *   advertised or tunnel address to a local container.
 * - POST, from POSTROUTING: masquerades traffic sent to the virtual address, because a target cannot reply to a
 *   link-local source, and containers on one bridge would reply directly and bypass the translation.
 * - FWD, from FORWARD and DOCKER-USER: accepts translated traffic regardless of the engine's policy, unless it comes
 *   from an internal network.
 * - OWN, from NAT: handles service addresses (see `service-address-rules.ts`).
 * - IN, from INPUT: keeps containers from reaching loopback-only listeners on the host. The kernel would allow that,
 *   because the bridges route 127.0.0.1 for published ports.
 *
 * Outgoing container traffic is accepted and masqueraded. The engine has the same rules, but they can be flushed. The
 * same applies within a project's network (see `engine-rules.ts`).
 */
import type { HostId } from '../../../crdt/ids.ts';
import { balance, inboundOf, inboundTargetsOf, targetsOf, spread, samePort } from './balance.ts';
import { fixedRules } from './fixed-rules.ts';
import { serviceAddressRules } from './service-address-rules.ts';
import type { Bridge, RuleInputs, ChainRules } from './rule-inputs.ts';
import { isIpv4, isSubnet, type UsableRoute } from './usable-routes.ts';
import { projectNetworkRules } from './engine-rules.ts';

export interface Jump {
  readonly table: 'nat' | 'filter';
  readonly from: string;
  readonly to: string;
}

export interface RuleSet {
  /** The rules of the Trellis chains, in order and as iptables-save prints them. */
  readonly nat: readonly string[];
  readonly filter: readonly string[];
  readonly chains: Chains;
  /** Additional chains in the nat table. */
  readonly more: readonly string[];
  readonly jumps: readonly Jump[];
}

export type Chains = Readonly<Record<keyof ChainRules | 'input', string>>;

/** Returns this host's chain names, which stay within the iptables limit of 28 characters. */
export function chainsOf(hostId: HostId): Chains {
  const name = (purpose: string): string => `TRELLIS-${purpose}-${hostId.slice(0, 8)}`;
  return { nat: name('NAT'), post: name('POST'), forward: name('FWD'), input: name('IN') };
}

/**
 * Returns the jumps to the Trellis chains. The one from DOCKER-USER, which stays ahead of the engine's own rules, is
 * only added if that chain exists.
 */
export function jumpsOf(chains: Chains): Jump[] {
  return [
    { table: 'nat', from: 'PREROUTING', to: chains.nat },
    { table: 'nat', from: 'OUTPUT', to: chains.nat },
    { table: 'nat', from: 'POSTROUTING', to: chains.post },
    { table: 'filter', from: 'FORWARD', to: chains.forward },
    { table: 'filter', from: 'DOCKER-USER', to: chains.forward },
    { table: 'filter', from: 'INPUT', to: chains.input },
  ];
}

export function renderRules(inputs: RuleInputs): RuleSet {
  const { virtualAddress, advertise, routes } = inputs;
  const chains = chainsOf(inputs.hostId);
  const ours = `-m conntrack --ctstate DNAT --ctorigdst ${virtualAddress}`;
  const fixed = fixedRules(chains, inputs);
  const own = serviceAddressRules(chains, inputs);
  const forward = [
    ...(inputs.projectBridges ?? []).flatMap((name) => projectNetworkRules(chains.forward, name)),
    ...(inputs.closed ?? [])
      .filter(isUsable)
      .map(({ name, subnet }) => `-A ${chains.forward} ! -d ${subnet} -i ${name} -j DROP`),
    ...own.forward,
    `-A ${chains.forward} ${ours} -j ACCEPT`,
  ];
  const numberRules = (address: string, targets: typeof targetsOf): string[] =>
    routes.flatMap((route) => {
      const entrance = { chain: chains.nat, destination: `-d ${address}/32` };
      return balance({ ...entrance, port: route.port.number }, route, targets(route.port));
    });
  const tunneled = inputs.tunnel === undefined ? [] : numberRules(inputs.tunnel, inboundTargetsOf);
  const nat = [...numberRules(virtualAddress, targetsOf), ...tunneled];
  const origin = inputs.isAdvertiseLocal ? ` --ctorigdst ${advertise}` : '';
  const inbound = inputs.isAdvertiseLocal
    ? { destination: `-d ${advertise}/32` }
    : { destination: '', match: '-m addrtype --dst-type LOCAL' };
  for (const route of routes.filter((one) => hasInbound(inputs, one))) {
    const entrance = { chain: chains.nat, port: route.port.number, ...inbound };
    nat.push(...balance(entrance, route, inboundTargetsOf(route.port)));
    forward.push(
      `-A ${chains.forward} -p ${route.port.protocol} -m conntrack --ctstate DNAT${origin} --ctorigdstport ${route.port.number} -j ACCEPT`,
    );
  }
  const bridges = inputs.bridges.filter(isUsable).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const post = [
    `-A ${chains.post} ${ours} -j MASQUERADE`,
    ...own.post,
    ...bridges.flatMap((bridge) => sameBridgeRules(chains.post, bridge)),
    ...fixed.post,
    ...externalRules(chains.post, routes),
  ];
  return {
    nat: [
      ...own.nat,
      ...nat,
      ...fixed.nat,
      ...nameServerRules(chains.nat, bridges, inputs),
      ...post,
    ],
    filter: [
      ...forward,
      ...fixed.forward,
      ...bridges.flatMap((bridge) => egressRules(chains.forward, bridge)),
      ...bridges.map(
        ({ name }) =>
          `-A ${chains.input} -d 127.0.0.0/8 -i ${name} -m conntrack ! --ctstate ESTABLISHED -j DROP`,
      ),
    ],
    chains,
    more: own.chains,
    jumps: jumpsOf(chains),
  };
}

/** Masquerades connections to external servers, whose replies would otherwise bypass this host. */
function externalRules(chain: string, routes: readonly UsableRoute[]): string[] {
  return [...new Set(routes.flatMap(({ port }) => port.external ?? []))]
    .filter(isIpv4)
    .map((address) => `-A ${chain} -d ${address}/32 -m conntrack --ctstate DNAT -j MASQUERADE`);
}

function isUsable({ name, subnet }: Pick<Bridge, 'name' | 'subnet'>): boolean {
  return isSubnet(subnet) && /^[\w.-]{1,15}$/.test(name);
}

/**
 * Masquerades forwarded traffic within a bridge. Containers would otherwise reply directly and bypass the translation,
 * and they cannot reply to 127.0.0.1. The last rule duplicates Docker's rule for outgoing traffic, in case that is
 * flushed.
 */
function sameBridgeRules(chain: string, { name, subnet }: Bridge): string[] {
  const translated = `-d ${subnet} -m conntrack --ctstate DNAT -j MASQUERADE`;
  return [
    `-A ${chain} -s ${subnet} ${translated}`,
    `-A ${chain} -s 127.0.0.0/8 ${translated}`,
    `-A ${chain} -s ${subnet} ! -o ${name} -j MASQUERADE`,
  ];
}

function nameServerRules(
  chain: string,
  bridges: readonly Bridge[],
  { nameServers: { now, former } }: RuleInputs,
): string[] {
  const queries = ['udp', 'tcp'].map((protocol) => `-p ${protocol} -m ${protocol} --dport 53`);
  return bridges
    .flatMap(({ subnet }) => former.map((server) => `-s ${subnet} -d ${server}/32`))
    .flatMap((ends) => queries.flatMap((one) => spread(chain, [ends, one], samePort(now, false))));
}

function egressRules(chain: string, { name, isLetOut }: Bridge): string[] {
  if (isLetOut) return [];
  return [
    `-A ${chain} -i ${name} -j ACCEPT`,
    `-A ${chain} -o ${name} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`,
  ];
}

/** Whether other hosts can reach this host's instances through the port's cluster-wide number. */
function hasInbound(inputs: RuleInputs, { port }: UsableRoute): boolean {
  if (!isIpv4(inputs.advertise) || inputs.advertise.startsWith('127.')) return false;
  return inboundOf(port).length > 0 && !inputs.taken.has(`${port.protocol}/${port.number}`);
}

/**
 * Builds the input for `iptables-restore --noflush` that applies `rules`. `former` lists the Trellis nat chains that
 * exist but are no longer needed.
 */
export function restoreText(
  rules: RuleSet,
  edits: { readonly nat: readonly string[]; readonly filter: readonly string[] },
  former: readonly string[] = [],
): string {
  const { chains, more } = rules;
  return [
    // Commit the filter table first, so that traffic is accepted before it is translated.
    '*filter',
    `:${chains.forward} - [0:0]`,
    `:${chains.input} - [0:0]`,
    ...rules.filter,
    ...edits.filter,
    'COMMIT',
    '*nat',
    ...[chains.nat, chains.post, ...more, ...former].map((chain) => `:${chain} - [0:0]`),
    ...rules.nat,
    ...edits.nat,
    ...former.map((chain) => `-X ${chain}`),
    'COMMIT',
    '',
  ].join('\n');
}
