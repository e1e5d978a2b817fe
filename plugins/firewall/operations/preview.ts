/** Builds the rules that this host would have after a change of the policy or of a project's isolation. */
import { isolationOf } from '../../../crdt/projects/isolation.ts';
import { liveInstances } from '../../../daemon/health/state/live-instances.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { desiredTunnel } from '../../../daemon/plan/host-paths.ts';
import { declaredListeners } from '../../../daemon/plan/listeners.ts';
import { firewallOf } from '../plan/render-firewall.ts';
import type { DesiredFirewall } from '../schema/desired.ts';
import { firewallDefaults, type FirewallPolicy } from '../schema/settings.ts';

interface Change {
  readonly policy?: FirewallPolicy;
  /** The projects whose isolation would be confirmed. */
  readonly projects?: readonly string[];
}

export function previewFirewall(node: NodeApi, { policy, projects }: Change): DesiredFirewall {
  const view = node.envView();
  const { firewall = firewallDefaults, addresses } = view;
  const running = liveInstances(node).map(({ host, fact: { service, slot } }) => ({
    serviceName: service,
    slot,
    host: host.id,
  }));
  const inputs = node.committedPlan()?.inputs ?? node.planInputs();
  const { tunnel } = desiredTunnel(
    {
      self: node.self.host,
      hosts: () => node.hosts(),
      envView: () => view,
      factOf: (topic, owner) => node.fact(topic, owner),
    },
    selfHost(node),
  );
  return firewallOf({
    clusterId: node.clusterId,
    self: node.self.host,
    advertise: selfHost(node).address ?? '',
    settings: { ...firewall, policy: policy ?? firewall.policy },
    inputs,
    isolation: isolationOf(inputs, view, projects),
    listeners: declaredListeners(inputs, view),
    addresses,
    hosts: node.hosts(),
    instances: [...node.effectivePlacements(), ...running],
    tunnel,
    facts: (topic) => node.facts(topic),
  });
}

/** Like `previewFirewall`, but also blocks the published ports that would close, so that their clients are listed. */
export function previewIsolation(node: NodeApi, projects: readonly string[]): DesiredFirewall {
  const after = previewFirewall(node, { projects });
  const kept = new Set(after.rules.map(({ askedBy }) => askedBy));
  const nobody = { group: after.groups.length, networks: [] };
  const closed = previewFirewall(node, {}).rules.flatMap((rule) =>
    rule.kind === 'fixed' && !kept.has(rule.askedBy) ? { ...rule, from: nobody } : [],
  );
  return { ...after, groups: [...after.groups, []], rules: [...after.rules, ...closed] };
}
