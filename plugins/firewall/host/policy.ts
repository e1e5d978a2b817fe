/**
 * Turns the desired firewall configuration into a policy for this host, replacing host and service names with
 * addresses. A policy contains only numbers and validated addresses, never user-chosen names, so nothing can be
 * injected into the nftables text. No side effects.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type {
  DesiredFirewall,
  DesiredInside,
  DesiredRule,
  FirewallTunnel,
} from '../schema/desired.ts';
import { addressOf, distinctNetworks, isIpv6 } from './networks.ts';
import { isPort } from '../../shared/network-rules.ts';
import { isContainerBridge } from '../../shared/bridge.ts';

export type Protocol = 'tcp' | 'udp';
export type Port = Pick<DesiredRule, 'protocol' | 'port'>;

/** The addresses of the containers that may connect, by destination address. */
export type Callers = Readonly<Record<string, readonly string[]>>;

export interface Policy {
  /** TCP ports that are always open to everyone, regardless of other rules. */
  readonly neverClosed: readonly number[];
  /** The bridge interface of the Trellis containers. */
  readonly bridge: string;
  /** The Trellis bridge and the bridges of shared container networks. */
  readonly bridges: readonly string[];
  /** Interfaces that are named like Docker bridges but are not. */
  readonly strangeBridges: readonly string[];
  readonly serviceAddresses: readonly string[];
  /** The networks of each group of hosts. The first group contains all members. */
  readonly groups: readonly (readonly string[])[];
  /** The rules, one per port and address. */
  readonly rules: readonly Rule[];
  /** Access rules between services, or null if every container can reach every service. */
  readonly callees: readonly Callee[] | null;
  /** The containers that may use undeclared ports, by service address or container address. */
  readonly otherPorts?: Callers;
  /** The containers that may connect to each isolated container on the bridge. `otherPorts` includes these entries. */
  readonly isolated?: Callers;
  readonly tunnel?: FirewallTunnel | undefined;
}

export interface Rule extends Port {
  /** The address that the rule applies to, or null for all of the host's addresses. */
  readonly at: string | null;
  /** The allowed sources, or null to allow anyone. */
  readonly from: { readonly group: number; readonly networks: readonly string[] } | null;
  /** The desired rule that this one came from, for reports. */
  readonly desired: DesiredRule;
}

export interface Callee {
  /** The service and port name for reports, such as 'db/sql'. */
  readonly name: string;
  readonly protocol: Protocol;
  /** The cluster-wide port number, valid on every member's address and on the cluster's virtual address. */
  readonly number: number | null;
  /**
   * The port on which the service is reached at `addresses`, which are its dedicated address and those of its local
   * containers.
   */
  readonly port: number;
  readonly addresses: readonly string[];
  /** The addresses of the containers that may connect. */
  readonly callers: readonly string[];
}

export interface Interface {
  readonly name: string;
  /** The interface's addresses with their prefix length, such as '10.0.0.1/24'. */
  readonly addresses: readonly string[];
}

export interface HostState {
  readonly bridge: string;
  /** The bridges of shared container networks. Omitted if there are none. */
  readonly sharedBridges?: readonly string[];
  readonly interfaces: readonly Interface[];
  /** The ports on which Trellis's own processes listen: the daemon, its API, and the guard process that manages leases. */
  readonly ownPorts: readonly number[];
  readonly sshPorts: readonly number[];
  /** All known addresses of each member, including those that its connections come from. */
  readonly memberAddresses: Readonly<Record<HostId, readonly string[]>>;
  /** The addresses of the hosts of all environments. Omitted unless outgoing traffic is restricted. */
  readonly clusterAddresses?: readonly string[];
  /** The Trellis containers on this host. */
  readonly containers: readonly { readonly instance: string; readonly address: string }[];
}

/**
 * The maximum number of firewall rules. A host forwards up to 10,000 service ports, and each may also be published on a
 * host port.
 */
const rulesMax = 21_000;

/**
 * The default Trellis ports. They stay open even when unused, because the next start may use them before the daemon
 * updates the rules.
 */
export const usualPorts = [7440, 7441, 8443];
const usualSshPort = 22;

const interfaceName = /^[\w.-]{1,15}$/;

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

export function strangeBridgesOf(local: HostState): readonly string[] {
  return local.interfaces
    .map(({ name }) => name.split(':')[0] ?? name)
    .filter((name) => /^(br|tr)-/.test(name) && !isContainerBridge(name))
    .filter((name) => interfaceName.test(name))
    .toSorted();
}

export function policyOf(desired: DesiredFirewall, local: HostState): Policy {
  const rules = rulesOf(desired, ownAddresses(local.interfaces));
  const claimed = new Set(rules.filter((one) => one.protocol === 'tcp').map(({ port }) => port));
  const usual = [...usualPorts, ...(local.sshPorts.length === 0 ? [usualSshPort] : [])];
  const open = [...local.ownPorts, ...local.sshPorts, ...usual.filter((one) => !claimed.has(one))];
  const bridge = isContainerBridge(local.bridge) ? local.bridge : 'docker0';
  return {
    neverClosed: [...new Set(open.filter(isPort))].toSorted((a, b) => a - b),
    bridge,
    bridges: [bridge, ...(local.sharedBridges ?? []).filter(isContainerBridge).toSorted()],
    strangeBridges: strangeBridgesOf(local),
    serviceAddresses: ipv4Of(desired.serviceAddresses),
    // A member must not be able to allow a whole network by reporting it as its address.
    groups: desired.groups.map((hosts) =>
      distinctNetworks(
        hosts
          .flatMap((host) => local.memberAddresses[host] ?? [])
          .filter((one) => !one.includes('/')),
      ),
    ),
    rules,
    tunnel: desired.tunnel,
    ...(desired.inside === undefined ? { callees: null } : calleesOf(desired.inside, local)),
  };
}

function rulesOf(desired: DesiredFirewall, own: ReadonlySet<string>): readonly Rule[] {
  // Behind 1:1 NAT the advertised address is not a local one, so ports are forwarded on all addresses.
  const isTranslated = !own.has(addressOf(desired.advertise) ?? '');
  const rules = new Map<string, Rule>();
  const { tunnel, advertise } = desired;
  const limited = desired.rules.slice(0, rulesMax);
  const tunneled =
    tunnel === undefined
      ? []
      : limited.flatMap((rule) => (rule.at === advertise ? { ...rule, at: tunnel.address } : []));
  for (const rule of [...limited, ...tunneled]) {
    const { protocol, port, from } = rule;
    if (!isProtocol(protocol) || !isPort(port) || rule.at?.startsWith('127.') === true) continue;
    const isAnywhere = rule.at === undefined || (rule.at === desired.advertise && isTranslated);
    const at = isAnywhere ? null : addressOf(rule.at ?? '');
    const key = ruleKey({ protocol, port, at });
    if (rules.has(key)) continue;
    const group = desired.groups[from?.group ?? 0] === undefined ? 0 : Number(from?.group ?? 0);
    const sources =
      from === undefined ? null : { group, networks: distinctNetworks(from.networks) };
    rules.set(key, { protocol, port, at, from: sources, desired: rule });
  }
  return [...rules.values()];
}

/** Whether a rule is for a cluster port outside the tunnel, where only existing connections may continue. */
export function isPlainPath({ tunnel }: Policy, { at, desired }: Rule): boolean {
  return tunnel?.isRequired === true && desired.kind === 'number' && at !== tunnel.address;
}

export function ruleKey({ protocol, port, at }: Pick<Rule, 'protocol' | 'port' | 'at'>): string {
  return `${protocol} ${port} ${at ?? ''}`;
}

function calleesOf(
  { instances, callees, otherPorts = [], isolated }: DesiredInside,
  local: HostState,
): Pick<Policy, 'callees' | 'otherPorts' | 'isolated'> {
  const byService = Map.groupBy(local.containers, ({ instance }) =>
    Object.hasOwn(instances, instance) ? instances[instance] : undefined,
  );
  const addressesOf = (service: string): readonly string[] =>
    (byService.get(service) ?? []).map(({ address }) => address);
  const declared = callees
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
  const entries = (addresses: readonly string[], callers: readonly string[]) => {
    const sources = ipv4Of(callers.flatMap(addressesOf));
    return ipv4Of(addresses).map((address) => [address, sources] as const);
  };
  const unknown = (byService.get(undefined) ?? []).map(({ address }) => address);
  const containers = [
    ...Object.entries(isolated ?? {}).flatMap(([name, all]) => entries(addressesOf(name), all)),
    ...(isolated === undefined ? [] : entries(unknown, [])),
  ];
  const services = otherPorts.flatMap(({ address, callers }) => entries([address], callers));
  return {
    callees: declared,
    otherPorts: Object.fromEntries([...services, ...containers]),
    isolated: Object.fromEntries(containers),
  };
}

function ipv4Of(texts: readonly string[]): readonly string[] {
  const all = texts.flatMap((text) => addressOf(text) ?? []).filter((one) => !isIpv6(one));
  return [...new Set(all)].toSorted();
}

/**
 * Groups the allowed callers by destination. Two port names with the same container port share a destination, so access
 * to one grants access to both.
 */
export function callersByDestination(callees: readonly Callee[]): {
  /** Callers by protocol and port number, such as 'tcp . 20003'. */
  readonly numbers: ReadonlyMap<string, readonly string[]>;
  /** Callers by address, protocol and port, such as '169.254.33.7 . tcp . 5432'. */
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

/** Whether the policy blocks anything. If not, no table is needed. */
export function closesAnything({ serviceAddresses, rules, callees }: Policy): boolean {
  return serviceAddresses.length > 0 || callees !== null || rules.some(({ from }) => from !== null);
}

/** Whether the host needs no table. Projects stay isolated even under the policy `off`. */
export function isOff({ policy, inside }: DesiredFirewall): boolean {
  return policy === 'off' && inside === undefined;
}

export function restrictsPorts({ rules }: DesiredFirewall): boolean {
  return rules.some(({ kind, from }) => kind !== 'number' && from !== undefined);
}
