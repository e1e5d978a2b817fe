/**
 * The desired firewall with this host's own knowledge filled in: addresses in place of hosts and services. A policy holds numbers and
 * checked addresses only, and no name that anybody chose; so nothing can be injected into the text that is made of it. Pure.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { DesiredFirewall, DesiredInside, DesiredRule } from '../firewall-api.ts';
import { addressOf, distinctNetworks, isIpv6 } from './networks.ts';

export type Protocol = 'tcp' | 'udp';

export interface Policy {
  /** TCP ports that are open to everybody, whatever else is said. */
  readonly neverClosed: readonly number[];
  /** Of our containers. */
  readonly bridge: string;
  /** The bridge of our containers, and those of the networks that they share. */
  readonly bridges: readonly string[];
  /** Interfaces that are named like an engine's bridges, and are none. */
  readonly strangeBridges: readonly string[];
  readonly serviceAddresses: readonly string[];
  /** Networks of each group of hosts. The first has all members. */
  readonly groups: readonly (readonly string[])[];
  /** One for each port and address. */
  readonly rules: readonly Rule[];
  /** Null: every container reaches every service. */
  readonly callees: readonly Callee[] | null;
}

export interface Rule {
  readonly protocol: Protocol;
  readonly port: number;
  /** Null: every address of the host. */
  readonly at: string | null;
  /** Null: everybody. */
  readonly from: { readonly group: number; readonly networks: readonly string[] } | null;
  /** For reports. */
  readonly desired: DesiredRule;
}

export interface Callee {
  /** For reports: 'db/sql'. */
  readonly name: string;
  readonly protocol: Protocol;
  /** At every member's address, and at the cluster's. */
  readonly number: number | null;
  /** At `addresses`: the service's own, and those of its containers here. */
  readonly port: number;
  readonly addresses: readonly string[];
  /** Addresses of the containers that may. */
  readonly callers: readonly string[];
}

export interface Interface {
  readonly name: string;
  /** Each with the length of its network: '10.0.0.1/24'. */
  readonly addresses: readonly string[];
}

export interface Surroundings {
  readonly bridge: string;
  /** Absent: there are none. */
  readonly sharedBridges?: readonly string[];
  readonly interfaces: readonly Interface[];
  /** Of daemon, guard and API. */
  readonly ownPorts: readonly number[];
  readonly sshPorts: readonly number[];
  /** All that is known of each member, also from where its connections come. */
  readonly memberAddresses: Readonly<Record<HostId, readonly string[]>>;
  /** Containers of ours. */
  readonly containers: readonly { readonly instance: string; readonly address: string }[];
}

/** A host forwards 10,000 ports, and each may have a fixed one besides. */
export const rulesMax = 21_000;

/** A port that is not in use now may be so at the next start, before any daemon has looked. */
export const usualPorts = [7440, 7441, 8443];
const usualSshPort = 22;

const containerBridge = /^(docker0|(br|tr)-[0-9a-f]{12})$/;
const interfaceName = /^[\w.-]{1,15}$/;

export function isContainerBridge(name: string): boolean {
  return containerBridge.test(name);
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535;
}

export function isProtocol(text: unknown): text is Protocol {
  return text === 'tcp' || text === 'udp';
}

export function ownAddresses(interfaces: readonly Interface[]): ReadonlySet<string> {
  return new Set(
    interfaces.flatMap(({ addresses }) =>
      addresses.flatMap((one) => addressOf(one.split('/')[0] ?? '') ?? []),
    ),
  );
}

export function policyOf(desired: DesiredFirewall, around: Surroundings): Policy {
  const rules = rulesOf(desired, ownAddresses(around.interfaces));
  const claimed = new Set(rules.filter((one) => one.protocol === 'tcp').map(({ port }) => port));
  const usual = [...usualPorts, ...(around.sshPorts.length === 0 ? [usualSshPort] : [])];
  const open = [
    ...around.ownPorts,
    ...around.sshPorts,
    ...usual.filter((one) => !claimed.has(one)),
  ];
  const bridge = isContainerBridge(around.bridge) ? around.bridge : 'docker0';
  return {
    neverClosed: [...new Set(open.filter(isPort))].toSorted((a, b) => a - b),
    bridge,
    bridges: [bridge, ...(around.sharedBridges ?? []).filter(isContainerBridge).toSorted()],
    strangeBridges: around.interfaces
      .map(({ name }) => name.split(':')[0] ?? name)
      .filter((name) => /^(br|tr)-/.test(name) && !isContainerBridge(name))
      .filter((name) => interfaceName.test(name))
      .toSorted(),
    serviceAddresses: ipv4Of(desired.serviceAddresses),
    groups: desired.groups.map((hosts) =>
      distinctNetworks(hosts.flatMap((host) => around.memberAddresses[host] ?? []).filter(isOne)),
    ),
    rules,
    callees: desired.inside === undefined ? null : calleesOf(desired.inside, around),
  };
}

/** A member has addresses: one that names a whole network as its own does not get it let in. */
function isOne(text: string): boolean {
  return !text.includes('/');
}

function rulesOf(desired: DesiredFirewall, own: ReadonlySet<string>): readonly Rule[] {
  // Behind a one-to-one translation the advertised address is none of this host's, and ports are led on at all of them.
  const isTranslated = !own.has(addressOf(desired.advertise) ?? '');
  const rules = new Map<string, Rule>();
  for (const rule of desired.rules.slice(0, rulesMax)) {
    const { protocol, port, from } = rule;
    if (!isProtocol(protocol) || !isPort(port) || rule.at?.startsWith('127.') === true) continue;
    const isAnywhere = rule.at === undefined || (rule.at === desired.advertise && isTranslated);
    const at = isAnywhere ? null : addressOf(rule.at ?? '');
    const key = ruleKey({ protocol, port, at });
    if (rules.has(key)) continue;
    const group = desired.groups[from?.group ?? 0] === undefined ? 0 : Number(from?.group ?? 0);
    const visitors =
      from === undefined ? null : { group, networks: distinctNetworks(from.networks) };
    rules.set(key, { protocol, port, at, from: visitors, desired: rule });
  }
  return [...rules.values()];
}

export function ruleKey({ protocol, port, at }: Pick<Rule, 'protocol' | 'port' | 'at'>): string {
  return `${protocol} ${port} ${at ?? ''}`;
}

function calleesOf({ instances, callees }: DesiredInside, around: Surroundings): readonly Callee[] {
  const byService = Map.groupBy(around.containers, ({ instance }) =>
    Object.hasOwn(instances, instance) ? instances[instance] : undefined,
  );
  const addressesOf = (service: string): readonly string[] =>
    (byService.get(service) ?? []).map(({ address }) => address);
  return callees
    .slice(0, rulesMax)
    .filter(({ protocol, container }) => isProtocol(protocol) && isPort(container))
    .map(({ service, portName, protocol, number = 0, container, address = '', callers }) => ({
      name: `${service}/${portName}`,
      protocol,
      number: isPort(number) ? number : null,
      port: container,
      addresses: ipv4Of([address, ...addressesOf(service)]),
      callers: ipv4Of(callers.flatMap(addressesOf)),
    }));
}

function ipv4Of(texts: readonly string[]): readonly string[] {
  const all = texts.flatMap((text) => addressOf(text) ?? []).filter((one) => !isIpv6(one));
  return [...new Set(all)].toSorted();
}

/** Two names for one port inside lead to the same place: whoever may use one of them may use it. */
export function callersByPlace(callees: readonly Callee[]): {
  /** By 'tcp . 20003'. */
  readonly numbers: ReadonlyMap<string, readonly string[]>;
  /** By '169.254.33.7 . tcp . 5432'. */
  readonly places: ReadonlyMap<string, readonly string[]>;
} {
  const [numbers, places] = [new Map<string, string[]>(), new Map<string, string[]>()];
  const add = (map: Map<string, string[]>, key: string, callers: readonly string[]): void =>
    void map.set(key, [...new Set([...(map.get(key) ?? []), ...callers])].toSorted());
  for (const { protocol, number, port, addresses, callers } of callees) {
    if (number !== null) add(numbers, `${protocol} . ${number}`, callers);
    for (const address of addresses) add(places, `${address} . ${protocol} . ${port}`, callers);
  }
  return { numbers, places };
}

/** False: the policy lets everybody in everywhere, and needs no table. */
export function closesAnything({ serviceAddresses, rules, callees }: Policy): boolean {
  return serviceAddresses.length > 0 || callees !== null || rules.some(({ from }) => from !== null);
}
