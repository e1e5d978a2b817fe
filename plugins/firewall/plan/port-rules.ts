/**
 * Generates a firewall rule for each port that Trellis opens on a host: published ports, load balancer ports, and the
 * cluster ports on which hosts reach each other's services. All functions in this module are pure.
 */
import { firstOf } from '../../../crdt/listed.ts';
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { DesiredFirewall, DesiredRule } from '../schema/desired.ts';
import { everyPort } from '../../../crdt/projects/isolation.ts';
import { hostsOfServices } from './service-hosts.ts';
import { isChosen, isRestricted, numberedPorts, restrictedAddresses } from './firewall-inputs.ts';
import type { FirewallInputs, NumberedPort } from './firewall-inputs.ts';
import { aliasOf, tunnelInterfaceOf } from '../../../crdt/addresses/tunnel-address.ts';
import { isOlderPortDispute } from '../../../crdt/older-reasons.ts';
import { namesTopic } from '../../../crdt/facts/names-fact.ts';

/** The index of the host group that contains all cluster members. */
const membersGroup = 0;

export function portRules(
  input: FirewallInputs,
  members: readonly HostId[],
): Pick<DesiredFirewall, 'rules' | 'groups' | 'tunnel'> {
  const groups = new Map([[members.join(), { place: membersGroup, hosts: members }]]);
  const groupOf = (all: readonly HostId[]): number => {
    const hosts = [...new Set(all)].toSorted(compareText);
    const group = groups.get(hosts.join()) ?? { place: groups.size, hosts };
    groups.set(hosts.join(), group);
    return group.place;
  };
  const others = othersPorts(input);
  const rules = [
    ...listenerRules(input),
    ...fixedRules(input, others),
    ...numberRules(input, others, groupOf),
  ];
  const tunnel = tunnelOf(input, groupOf);
  const all = [...groups.values()].map(({ hosts }) => hosts);
  return { rules, ...(tunnel && { tunnel }), groups: all };
}

function tunnelOf(
  input: FirewallInputs,
  groupOf: (hosts: readonly HostId[]) => number,
): DesiredFirewall['tunnel'] {
  const { tunnel, self, isolation } = input;
  if (tunnel === undefined) return undefined;
  const hostsOf = hostsOfServices(input);
  const aliases = restrictedAddresses(input)
    .filter(({ service }) => hostsOf(service.name).includes(self))
    .map(({ service, address }) => {
      const callers = isolation.callersOf(service, everyPort);
      return [aliasOf(tunnel.address, address), groupOf(callers.flatMap(hostsOf))] as const;
    });
  const [link, isRequired] = [tunnelInterfaceOf(self), tunnel.stage === 'on'];
  return { link, address: tunnel.address, isRequired, aliases: Object.fromEntries(aliases) };
}

type OthersPorts = Record<'hasNumber' | 'hasFixed', (port: NumberedPort) => boolean>;

/**
 * Finds ports that a process not managed by Trellis is using on this host, according to the status that the host last
 * published. The firewall must not close those ports.
 */
function othersPorts({ self, hosts, facts }: FirewallInputs): OthersPorts {
  const node = hosts.find(({ id }) => id === self)?.node;
  const reported = facts(namesTopic).find(({ owner }) => owner === node)?.value;
  const taken = new Set(reported?.taken);
  const open = new Set(reported?.open?.map((key) => key.split(' ')[0]));
  const disputed = new Set(
    reported?.faults
      .filter(({ isDisputed, message }) => isDisputed ?? isOlderPortDispute(message))
      .map(({ item }) => item),
  );
  return {
    hasNumber: ({ port, number }) => taken.has(`${port.protocol}/${number}`),
    hasFixed: ({ port, key }) => disputed.has(key) && !open.has(`${port.protocol}/${port.host}`),
  };
}

function listenerRules({ inputs, self, listeners }: FirewallInputs): readonly DesiredRule[] {
  const roles = inputs.hosts.find(({ id }) => id === self)?.roles ?? [];
  const own = listeners
    .filter(({ role, hosts = [] }) => roles.includes(role) || hosts.includes(self))
    .flatMap((listener) =>
      listener.ports.map((port) => ({ protocol: 'tcp' as const, ...listener, port })),
    );
  return [...Map.groupBy(own, portKey).values()].map((sharing) => {
    const { protocol, port } = sharing[0]!;
    const networks = sharing.find(({ allow }) => allow !== undefined)?.allow;
    const names = sharing.map(({ name }) => name);
    return {
      kind: 'site',
      protocol,
      port,
      ...(networks === undefined ? {} : { from: { group: membersGroup, networks } }),
      askedBy: `${sharing[0]?.kind} ${firstOf(names, 1)}`,
    };
  });
}

/**
 * Returns the firewall rules for published ports. As in port forwarding, a service on this host takes precedence over a
 * service that publishes the same port on every host.
 */
function fixedRules(input: FirewallInputs, others: OthersPorts): readonly DesiredRule[] {
  const here = new Set(
    input.instances.filter(({ host }) => host === input.self).map(({ serviceName }) => serviceName),
  );
  const { roles = [] } = input.inputs.hosts.find(({ id }) => id === input.self) ?? {};
  const rules = { own: [] as DesiredRule[], everywhere: [] as DesiredRule[] };
  for (const one of numberedPorts(input.inputs)) {
    const { service, port, key } = one;
    const isOnHost = service.networkMode === 'host';
    const reach = isOnHost ? undefined : service.publish?.[port.name];
    if (port.host === undefined || reach === 'loopback' || others.hasFixed(one)) continue;
    const isForwarded = reach !== undefined && input.isolation.isForwardedBy(service, reach, roles);
    if (!isForwarded && !here.has(service.name)) continue;
    const isAnywhere = isOnHost || port.expose === 'public';
    const at = isHostAddress(reach) ? reach : isAnywhere ? undefined : input.advertise;
    const networks = input.settings.policy === 'off' ? undefined : service.allow;
    rules[reach === 'cluster' ? 'everywhere' : 'own'].push({
      kind: 'fixed',
      protocol: port.protocol,
      port: port.host,
      ...(at === undefined ? {} : { at }),
      ...(networks === undefined ? {} : { from: { group: membersGroup, networks } }),
      askedBy: `${key}, its published port`,
    });
  }
  const wholly = new Set(rules.own.filter(({ at }) => at === undefined).map(portKey));
  return [...rules.own, ...rules.everywhere.filter((rule) => !wholly.has(portKey(rule)))];
}

function portKey({ protocol, port }: Pick<DesiredRule, 'protocol' | 'port'>): string {
  return `${protocol}/${port}`;
}

function numberRules(
  input: FirewallInputs,
  others: OthersPorts,
  groupOf: (hosts: readonly HostId[]) => number,
): readonly DesiredRule[] {
  const hostsOf = hostsOfServices(input);
  const declaredFor = declaredClients(input, hostsOf);
  return numberedPorts(input.inputs).flatMap((one): DesiredRule | [] => {
    if (isChosen(one) || others.hasNumber(one)) return [];
    if (!hostsOf(one.service.name).includes(input.self)) return [];
    const isOpen = !isRestricted(input, one.service);
    if (isOpen && input.settings.policy === 'off') return [];
    const clients = isOpen ? null : declaredFor(one);
    return {
      kind: 'number',
      protocol: one.port.protocol,
      port: one.number,
      at: input.advertise,
      from: { group: clients === null ? membersGroup : groupOf(clients.hosts), networks: [] },
      askedBy: `${one.key}${clients === null ? '' : `, ${clients.words}`}`,
    };
  });
}

/**
 * Returns a function that lists the hosts that may connect to a service's cluster port. That function returns null if
 * every host must be allowed, because any of them may forward outside traffic to the port.
 */
function declaredClients(
  { inputs, listeners, isolation }: FirewallInputs,
  hostsOf: (service: string) => readonly HostId[],
): (port: NumberedPort) => { readonly hosts: readonly HostId[]; readonly words: string } | null {
  const byBackend = Map.groupBy(listeners, ({ backend }) => backend);
  const hosts = inputs.hosts.toSorted((a, b) => compareText(a.name, b.name));
  return ({ service, port, key }) => {
    const reach = service.publish?.[port.name];
    const isPublished = port.host !== undefined && reach !== undefined && reach !== 'loopback';
    if (isPublished && !isolation.covers(service)) return null;
    const forwarders = isPublished
      ? hosts.filter((host) => isolation.isForwardedBy(service, reach, host.roles))
      : [];
    const services = isolation.callersOf(service, port.name);
    const roles = new Set(byBackend.get(key)?.map(({ role }) => role));
    const balancers = [
      ...new Set([...roles].flatMap((role) => hosts.filter((host) => host.roles.includes(role)))),
    ];
    const named = services.filter((name) => name !== service.name);
    const parts = [
      balancers.length > 0 && `load balancers ${firstOf(balancers.map(({ name }) => name))}`,
      isPublished && 'its published port',
      firstOf(named),
    ].filter(Boolean);
    return {
      hosts: [...services.flatMap(hostsOf), ...[...balancers, ...forwarders].map(({ id }) => id)],
      words: `for ${parts.join(' and ') || 'its own instances only'}`,
    };
  };
}
