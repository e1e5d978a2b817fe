/**
 * Reports per-host services that run nowhere because no host matches them. The plan itself does not list them as
 * unplaceable.
 */
import { missingRoleAdvice } from '../../../crdt/held-hosts.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs, Unplaceable } from '../../../crdt/plan.ts';
import {
  isDrainedReason,
  unreachableReason,
  obstaclesOf,
  idleReason,
} from '../placement/eligibility.ts';
import { reasonsMax } from '../placement/plan-outcome.ts';
import { formatPlacementReason } from '../../../crdt/placement-reasons.ts';

export function missingRoleWarnings(
  inputs: PlanInputs,
  before: PlanInputs | null,
): readonly string[] {
  const known = new Set(before === null ? [] : servicesWithoutHosts(before).map(({ id }) => id));
  return servicesWithoutHosts(inputs)
    .filter(({ id }) => !known.has(id))
    .map(({ name, role }) => {
      const add = `add it to a host with \`trellis role add ${role} --host HOST\``;
      return `${name} cannot run anywhere: no host has the role ${role}; ${missingRoleAdvice(inputs.hosts, add)}`;
    });
}

function servicesWithoutHosts({ services, hosts }: PlanInputs): PlanInputs['services'] {
  const roles = new Set(hosts.flatMap((host) => host.roles));
  return services.filter(
    ({ isEnabled, count, role }) => isEnabled && count.perRole === undefined && !roles.has(role),
  );
}

/**
 * Explains, host by host, why a service that should run on every host of its role runs on none. Returns null if it is
 * not such a service or needs no instances.
 */
export function unplaceableEntry(
  service: Service,
  { roles, hosts, images }: Pick<PlanInputs, 'roles' | 'hosts' | 'images'>,
): Unplaceable | null {
  const { name, isEnabled, count } = service;
  if (!isEnabled || count.perRole !== undefined || count.perHost?.min === 0) return null;
  const obstacleTo = obstaclesOf(roles, images);
  const perHost = hosts.slice(0, reasonsMax).map((host) => {
    const idle = host.isDrained ? isDrainedReason : (idleReason(host) ?? unreachableReason);
    return { host: host.name, reason: formatPlacementReason(obstacleTo(service, host) ?? idle) };
  });
  return { service: name, slot: '0', perHost };
}
