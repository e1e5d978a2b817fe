/** Generates the desired firewall configuration for one host. All functions in this module are pure. */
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
  FirewallMember,
  Destination,
} from '../schema/desired.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { isolationOf } from '../../../crdt/projects/isolation.ts';
import { containerRules } from './container-rules.ts';
import { addressOfService, numberedPorts, type FirewallInputs } from './firewall-inputs.ts';
import { portRules } from './port-rules.ts';
import { tunnelTopic } from '../../../crdt/facts/tunnel-fact.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { serverPorts } from '../../servers/schema.ts';

export function renderFirewall(context: RenderContext): Pick<DesiredView, 'firewall'> {
  const { self, view, committed, document, hosts, live } = context;
  if ((document.needs ?? firstLevel) < firewallLevel) return {};
  const outgoing = outgoingOf(context);
  const { firewall: settings = firewallDefaults } = document;
  // Any operator can turn the firewall off, which must not lift an admin's restrictions.
  const policy = settings.policy === 'off' && outgoing !== undefined ? 'own' : settings.policy;
  const firewall = firewallOf({
    clusterId: view.clusterId,
    self,
    advertise: view.advertise,
    settings: { ...settings, policy },
    inputs: committed.inputs,
    isolation: isolationOf(committed.inputs, document),
    addresses: document.addresses,
    hosts,
    instances: [
      ...committed.plan.placements,
      ...live.map(({ service, slot, host }) => ({ serviceName: service, slot, host })),
      ...view.instances.map(({ service, slot }) => ({ serviceName: service, slot, host: self })),
    ],
    tunnel: view.tunnel,
    withOtherPorts: new Set(view.routes.flatMap((one) => (one.otherPorts ? one.service : []))),
    listeners: context.listeners,
    facts: (topic) => context.facts(topic),
  });
  return { firewall: { ...firewall, ...(outgoing && { outgoing }) } };
}

export function firewallOf(input: FirewallInputs): DesiredFirewall {
  const { policy } = input.settings;
  const members = membersOf(input);
  const ports = numberedPorts(input.inputs);
  const withOtherPorts = input.inputs.services.filter(({ name }) =>
    input.withOtherPorts?.has(name),
  );
  const own = [...ports.map(({ service }) => service), ...withOtherPorts].flatMap(
    (service) => addressOfService(input, service) ?? [],
  );
  const ids = members.map(({ host }) => host);
  return {
    policy,
    advertise: input.advertise,
    members,
    ...portRules(input, ids),
    serviceAddresses:
      ports.length + own.length === 0 ? [] : [virtualAddressOf(input.clusterId), ...new Set(own)],
    ...containerRules(input),
    hostPorts: hostPortsOf(input),
  };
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
