/**
 * Determines, for the firewall, which services may connect to a port and which hosts count as running a service: all
 * that could (`potential` mode) or only those that do (`actual` mode). All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { numberedPorts, type FirewallInputs } from './firewall-inputs.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isEligible } from '../../../daemon/plan/placement/eligibility.ts';

/**
 * Returns the services that may connect to each port, sorted and keyed by '<service>/<port>': the service itself,
 * services that list it in `dependsOn`, and services that share a network with it (which can reach it on the same host
 * anyway). The callers of a service's undeclared ports are keyed by its name.
 */
export const callersOf = memoized((inputs: PlanInputs): ReadonlyMap<string, readonly string[]> => {
  const needs = Map.groupBy(
    inputs.services.flatMap((caller) => caller.dependsOn.map((need) => ({ caller, need }))),
    ({ need }) => need.service,
  );
  const sharing = Map.groupBy(
    inputs.services.flatMap((caller) =>
      Object.keys(caller.networks ?? {}).map((name) => ({ caller, name })),
    ),
    ({ name }) => name,
  );
  const undeclared = inputs.services.map((service) => ({
    service,
    port: { name: '' },
    key: service.name,
  }));
  return new Map(
    [...numberedPorts(inputs), ...undeclared].map(({ service, port, key }) => {
      const all = [
        { caller: service },
        ...(needs.get(service.name) ?? []).filter(
          ({ need }) => (need.port ?? port.name) === port.name,
        ),
        ...Object.keys(service.networks ?? {}).flatMap((name) => sharing.get(name) ?? []),
      ];
      // A container that shares another service's network connects from that service's address.
      const names = all.flatMap(({ caller: { name, networkMode } }) => [
        name,
        ...joinedServices(networkMode === undefined ? {} : { networkMode }),
      ]);
      return [key, [...new Set(names)].toSorted(compareText)];
    }),
  );
});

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
