/** Generates the desired firewall configuration for one host. All functions in this module are pure. */
import { serviceAddressOf } from '../../../crdt/addresses/service-address.ts';
import { virtualAddressOf } from '../../../crdt/addresses/virtual-address.ts';
import { compareText } from '../../../crdt/codec.ts';
import {
  firewallDefaults,
  portRangeText,
  firewallLevel,
  type PortSetting,
} from '../schema/settings.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { DesiredView } from '../../api.ts';
import type {
  DesiredFirewall,
  DesiredHostPort,
  DesiredInside,
  FirewallMember,
  Destination,
} from '../schema/desired.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { callersOf } from './callers.ts';
import { isChosen, numberedPorts, type FirewallInputs } from './firewall-inputs.ts';
import { portRules } from './port-rules.ts';
import { tunnelTopic } from '../../../crdt/facts/tunnel-fact.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { serverPorts } from '../../servers/schema.ts';
import { definedFields } from '../../../daemon/base/defined.ts';

export function renderFirewall(context: RenderContext): Pick<DesiredView, 'firewall'> {
  const { self, view, committed, document, hosts, live } = context;
  if ((document.needs ?? firstLevel) < firewallLevel) return {};
  const firewall = firewallOf({
    clusterId: view.clusterId,
    self,
    advertise: view.advertise,
    settings: document.firewall ?? firewallDefaults,
    inputs: committed.inputs,
    addresses: document.addresses,
    hosts,
    instances: [
      ...committed.plan.placements,
      ...live.map(({ service, slot, host }) => ({ serviceName: service, slot, host })),
      ...view.instances.map(({ service, slot }) => ({ serviceName: service, slot, host: self })),
    ],
    tunnel: view.tunnel,
    otherPorts: view.routes.flatMap(({ service, address, otherPorts }) =>
      otherPorts && address ? { service, address } : [],
    ),
    listeners: context.listeners,
    facts: (topic) => context.facts(topic),
  });
  const outgoing = outgoingOf(context);
  if (outgoing === undefined) return { firewall };
  // Any operator can turn the firewall off, which must not lift an admin's restrictions.
  const policy = firewall.policy === 'off' ? 'own' : firewall.policy;
  return { firewall: { ...firewall, outgoing, policy } };
}

export function firewallOf(input: FirewallInputs): DesiredFirewall {
  const { policy } = input.settings;
  const members = membersOf(input);
  const ports = numberedPorts(input.inputs);
  const own = ports.flatMap(({ service }) => ownAddressOf(input, service.name) ?? []);
  own.push(...(input.otherPorts ?? []).map(({ address }) => address));
  const ids = members.map(({ host }) => host);
  return {
    policy,
    advertise: input.advertise,
    members,
    ...portRules(input, ids),
    serviceAddresses:
      ports.length + own.length === 0 ? [] : [virtualAddressOf(input.clusterId), ...new Set(own)],
    ...(policy === 'declared' || policy === 'closed' ? { inside: insideOf(input) } : {}),
    hostPorts: hostPortsOf(input),
  };
}

function ownAddressOf(
  { clusterId, addresses }: FirewallInputs,
  service: string,
): string | undefined {
  const place = addresses?.get(service);
  return place === undefined ? undefined : serviceAddressOf(clusterId, place);
}

/**
 * Lists the environment's hosts and their addresses. Dead hosts are included, because their containers may
 * still be running.
 */
function membersOf({ hosts, facts }: FirewallInputs): readonly FirewallMember[] {
  const declared = new Map(facts(hostTopic).map(({ owner, value }) => [owner, value.addresses]));
  const tunnels = new Map(facts(tunnelTopic).map(({ owner, value }) => [owner, value.address]));
  return hosts
    .filter(({ liveness }) => liveness !== 'left')
    .toSorted((a, b) => compareText(a.id, b.id))
    .map(({ id, node, name, address }) => {
      const all = [address, tunnels.get(node), declared.get(node)].flatMap((one) => one ?? []);
      return { host: id, name, addresses: [...new Set(all)].toSorted(compareText) };
    });
}

function insideOf(input: FirewallInputs): DesiredInside {
  const own = input.instances
    .filter(({ host }) => host === input.self)
    .map(({ serviceName, slot }) => [`${serviceName}-${slot}`, serviceName] as const)
    .toSorted(([a], [b]) => compareText(a, b));
  const here = new Set(own.map(([, service]) => service));
  const callers = callersOf(input.inputs);
  const callersHere = (key: string): readonly string[] =>
    (callers.get(key) ?? []).filter((name) => here.has(name));
  const callees = numberedPorts(input.inputs).map((one) => ({
    service: one.service.name,
    portName: one.port.name,
    protocol: one.port.protocol,
    ...(isChosen(one) ? {} : { number: one.number }),
    container: one.port.container,
    ...definedFields({ address: ownAddressOf(input, one.service.name) }),
    callers: callersHere(one.key),
  }));
  const others =
    input.otherPorts?.map((one) => [one.address, callersHere(one.service)] as const) ?? [];
  return {
    instances: Object.fromEntries(own),
    callees,
    ...(others.length > 0 && { otherPorts: Object.fromEntries(others) }),
  };
}

/**
 * Resolves the port settings for this host. Host settings override role settings, which override settings for all
 * hosts. If two roles conflict, the one that allows the port wins.
 */
function hostPortsOf({ settings, hosts, self }: FirewallInputs): readonly DesiredHostPort[] {
  const roles = hosts.find(({ id }) => id === self)?.roles ?? [];
  const scopes = new Set(['all', `host ${self}`, ...roles.map((role) => `role ${role}`)]);
  const rankOf = ({ scope }: PortSetting): number =>
    ['all', 'role', 'host'].findIndex((kind) => scope.startsWith(kind));
  const declared = settings.ports.filter(({ scope }) => scopes.has(scope));
  return [...Map.groupBy(declared, portRangeText).values()].map((all) => {
    const rank = Math.max(...all.map(rankOf));
    const nearest = all.filter((one) => rankOf(one) === rank);
    const allowing = nearest.filter(({ from }) => from !== false);
    const counting = allowing.length > 0 ? allowing : nearest;
    const networks = new Set(
      allowing.flatMap(({ from }) => (typeof from === 'boolean' ? [] : from)),
    );
    const from =
      allowing.length > 0 && (allowing.some((one) => one.from === true) || [...networks]);
    const where = counting.map(({ scope }) => formatScope(scope)).join(', ');
    const askedBy = `${from === false ? 'closed' : 'allowed'} for ${where}`;
    const { protocol, first, last } = all[0]!;
    return { protocol, first, last, from, askedBy };
  });
}

function formatScope(scope: string): string {
  if (scope === 'all') return 'all hosts';
  return scope.startsWith('host ') ? 'this host' : scope;
}

/** Derives a host's restrictions on outgoing traffic, and the servers that it must still reach. */
function outgoingOf({ self, document, committed }: RenderContext): DesiredFirewall['outgoing'] {
  const { deny = [], allow = [], role: exempt = [] } = document.outgoing ?? {};
  if (deny.length === 0) return undefined;
  const roles = committed.inputs.hosts.find(({ id }) => id === self)?.roles ?? [];
  if (exempt.some((role) => roles.includes(role))) return undefined;
  const isShared = true;
  const exceptions: Destination[] = document.syslogUpstream ? [document.syslogUpstream] : [];
  for (const { address } of committed.inputs.roles)
    if (address !== undefined) exceptions.push({ host: address, isShared });
  for (const { kind, role, local, upstream } of document.servers ?? []) {
    for (const host of local) exceptions.push({ host, port: serverPorts[kind].port, isShared });
    if (role !== null && roles.includes(role)) exceptions.push(...upstream);
  }
  return { limits: { deny, allow }, exceptions };
}
