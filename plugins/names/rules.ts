/**
 * The packet filter rules that make service numbers work, as text for iptables-restore. Pure.
 *
 * Chains of our own, named after the host so that several daemons on one machine share none:
 * - NAT, entered from PREROUTING and OUTPUT: (virtual address, number) goes to one of all live targets, (advertised
 *   address, number) to one of the containers on this host;
 * - POST, entered from POSTROUTING: what was sent to the virtual address leaves with the address of the interface it
 *   leaves by, because the target cannot answer to a link-local source, and because two containers of one bridge would
 *   otherwise answer each other directly, past the translation;
 * - FWD, entered from FORWARD and DOCKER-USER: what we translated may pass, whatever the engine's policy, unless it comes out of a
 *   network that has no way out;
 * - OWN, entered from NAT: services' own addresses, see `own-address-rules.ts`;
 * - IN, entered from INPUT: containers do not reach what listens on this host's 127.0.0.1 only. The kernel lets such packets in
 *   by our bridges, because ports that services have on this host are to answer there.
 *
 * What containers send elsewhere leaves with this host's address, and may leave: the engine says so too, until somebody flushes
 * its rules. The same goes for traffic within a project's network: see `project-networks.ts`.
 */
import type { HostId } from '../../crdt/ids.ts';
import { balance, inboundOf, inboundTargetsOf, probability, targetsOf } from './balance.ts';
import { fixedRules } from './fixed-rules.ts';
import { ownAddressRules } from './own-address-rules.ts';
import { projectNetworkRules } from './project-networks.ts';
import type { Bridge, RuleInputs } from './rule-inputs.ts';
import { isIpv4, isSubnet, type UsableRoute } from './usable-routes.ts';

export interface Jump {
  readonly table: 'nat' | 'filter';
  readonly from: string;
  readonly to: string;
}

export interface RuleSet {
  /** Rules of our chains, in order, as iptables-save prints them. */
  readonly nat: readonly string[];
  readonly filter: readonly string[];
  readonly chains: Chains;
  /** Further chains in the table nat. */
  readonly more: readonly string[];
  readonly jumps: readonly Jump[];
}

export interface Chains {
  readonly nat: string;
  readonly post: string;
  readonly forward: string;
  readonly input: string;
}

/** At most 28 characters each: what iptables allows. */
export function chainsOf(hostId: HostId): Chains {
  const name = (purpose: string): string => `TRELLIS-${purpose}-${hostId.slice(0, 8)}`;
  return { nat: name('NAT'), post: name('POST'), forward: name('FWD'), input: name('IN') };
}

/** Jumps into our chains. DOCKER-USER only where the engine has made it: it stays ahead of the engine's own rules. */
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
  const own = ownAddressRules(chains, inputs);
  const nat: string[] = [];
  const forward = [
    ...(inputs.projectBridges ?? []).flatMap((name) => projectNetworkRules(chains.forward, name)),
    ...(inputs.closed ?? [])
      .filter(isUsable)
      .map(({ name, subnet }) => `-A ${chains.forward} ! -d ${subnet} -i ${name} -j DROP`),
    ...own.forward,
    `-A ${chains.forward} ${ours} -j ACCEPT`,
  ];
  for (const route of routes) {
    const entrance = { chain: chains.nat, port: route.port.number, match: '' };
    const destination = `-d ${virtualAddress}/32`;
    nat.push(...balance({ ...entrance, destination }, route, targetsOf(route.port)));
  }
  const origin = inputs.isAdvertiseLocal ? ` --ctorigdst ${advertise}` : '';
  for (const route of routes.filter((one) => hasInbound(inputs, one))) {
    nat.push(...inboundRules(chains.nat, inputs, route));
    forward.push(
      `-A ${chains.forward} -p ${route.port.protocol} -m conntrack --ctstate DNAT${origin} --ctorigdstport ${route.port.number} -j ACCEPT`,
    );
  }
  const bridges = inputs.bridges.filter(isUsable).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const post = [
    `-A ${chains.post} ${ours} -j MASQUERADE`,
    ...own.post,
    ...bridges.flatMap((bridge) => neighbourRules(chains.post, bridge)),
    ...fixed.post,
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
      ...bridges.flatMap((bridge) => wayOutRules(chains.forward, bridge)),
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

function isUsable({ name, subnet }: Pick<Bridge, 'name' | 'subnet'>): boolean {
  return isSubnet(subnet) && /^[\w.-]{1,15}$/.test(name);
}

/**
 * Containers of one bridge would answer each other directly, past the translation, and none can answer to 127.0.0.1. The last rule
 * is what the engine does too.
 */
function neighbourRules(chain: string, { name, subnet }: Bridge): string[] {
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
  return bridges.flatMap(({ subnet }) =>
    former.flatMap((server) =>
      ['udp', 'tcp'].flatMap((protocol) =>
        now.map((target, i) => {
          const left = now.length - i;
          const share =
            left === 1 ? '' : `-m statistic --mode random --probability ${probability(left)} `;
          return `-A ${chain} -s ${subnet} -d ${server}/32 -p ${protocol} -m ${protocol} --dport 53 ${share}-j DNAT --to-destination ${target}`;
        }),
      ),
    ),
  );
}

function wayOutRules(chain: string, { name, isLetOut }: Bridge): string[] {
  if (isLetOut) return [];
  return [
    `-A ${chain} -i ${name} -j ACCEPT`,
    `-A ${chain} -o ${name} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`,
  ];
}

function inboundRules(chain: string, inputs: RuleInputs, route: UsableRoute): string[] {
  const entrance = inputs.isAdvertiseLocal
    ? { destination: `-d ${inputs.advertise}/32`, match: '' }
    : { destination: '', match: '-m addrtype --dst-type LOCAL' };
  const { number } = route.port;
  return balance({ chain, port: number, ...entrance }, route, inboundTargetsOf(route.port));
}

/** Whether others reach this host's instances of the port by its number. */
export function hasInbound(
  inputs: Pick<RuleInputs, 'advertise' | 'taken'>,
  { port }: UsableRoute,
): boolean {
  if (!isIpv4(inputs.advertise) || inputs.advertise.startsWith('127.')) return false;
  return inboundOf(port).length > 0 && !inputs.taken.has(`${port.protocol}/${port.number}`);
}

/**
 * The input for `iptables-restore --noflush` that brings the tables from their present state to `rules`. `former`: chains of ours in the table nat
 * that are there and needed no more.
 */
export function restoreText(
  rules: RuleSet,
  edits: { readonly nat: readonly string[]; readonly filter: readonly string[] },
  former: readonly string[] = [],
): string {
  const { chains, more } = rules;
  return [
    // The permission to pass comes before the translation that needs it.
    '*filter',
    `:${chains.forward} - [0:0]`,
    `:${chains.input} - [0:0]`,
    ...rules.filter,
    ...edits.filter,
    'COMMIT',
    '*nat',
    `:${chains.nat} - [0:0]`,
    `:${chains.post} - [0:0]`,
    ...[...more, ...former].map((chain) => `:${chain} - [0:0]`),
    ...rules.nat,
    ...edits.nat,
    ...former.map((chain) => `-X ${chain}`),
    'COMMIT',
    '',
  ].join('\n');
}
