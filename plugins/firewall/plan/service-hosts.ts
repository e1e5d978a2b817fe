/**
 * Determines, for the firewall, which hosts count as running a service: all that could (`potential` mode) or only those
 * that do (`actual` mode). All functions in this module are pure.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { FirewallInputs } from './firewall-inputs.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isEligible } from '../../../daemon/plan/placement/eligibility.ts';

/**
 * Returns a function that lists the hosts that the firewall treats as running a service. Hosts that have an instance
 * are always included, because a host may still be running a service for which it is no longer eligible.
 */
export function hostsOfServices(input: FirewallInputs): (service: string) => readonly HostId[] {
  const actual = Map.groupBy(input.instances, ({ serviceName }) => serviceName);
  const potential = input.settings.hosts === 'potential' ? potentialHosts(input.inputs) : null;
  return (service) => [
    ...(potential?.get(service) ?? []),
    ...(actual.get(service) ?? []).map(({ host }) => host),
  ];
}

const potentialHosts = memoized((inputs: PlanInputs): ReadonlyMap<string, readonly HostId[]> => {
  return new Map(
    inputs.services.map((service) => {
      const { policy, hosts: pins = [] } = service.placement;
      const possible = inputs.hosts.filter(
        (host) => isEligible(service, host) && (policy !== 'pinned' || pins.includes(host.name)),
      );
      return [service.name, possible.map(({ id }) => id)];
    }),
  );
});
