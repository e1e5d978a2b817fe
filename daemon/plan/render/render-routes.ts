/**
 * Computes service routes: for each service port, the local and remote instances that currently receive its traffic.
 * All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { unlistedPortsOf } from '../../../crdt/containers/image-ports.ts';
import type { Service, ServicePort } from '../../../crdt/objects.ts';
import { serviceAddressOf } from '../../../crdt/addresses/service-address.ts';
import { somePort } from '../../../crdt/projects/isolation.ts';
import { leaseNameOfService } from '../leases/leases.ts';
import { isRoutable } from './render-settings.ts';

import type { LiveInstance, RenderInput } from './render-input.ts';
import { aliasOf } from '../../../crdt/addresses/tunnel-address.ts';
import type { ServiceRoute, RoutePort, FixedPort } from '../../../plugins/routes-api.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/**
 * Routes traffic to healthy instances, or to all running ones if none is healthy. Hosts that have stopped responding
 * are avoided while others are available, which keeps most requests away from a host that has just died. Once that
 * host is back, the substitutes that a failover started are used only if no planned instance is available.
 */
export function renderRoutes(
  input: RenderInput,
  numbers: ReadonlyMap<string, number>,
): readonly ServiceRoute[] {
  const { images, sites } = input.inputs;
  const taken = portsInHostNetwork(input);
  const byService = Map.groupBy(input.live, ({ service }) => service);
  return input.inputs.services
    .filter(isRoutable)
    .map((service) => ({
      service,
      all: [...service.ports, ...unlistedPortsOf(service, imageOf(service, images), sites)],
    }))
    .filter(({ service, all }) => all.length > 0 || hasOtherPorts(service, input))
    .toSorted((a, b) => compareText(a.service.name, b.service.name))
    .map(({ service, all }) => {
      const live = (byService.get(service.name) ?? []).map((instance) =>
        service.networkMode === 'host' ? { ...instance, address: instance.hostAddress } : instance,
      );
      // Route only to running instances. A container that is not running does not answer ARP requests, so each packet
      // to it would wait a second.
      const targets = targetsOf(live.filter((instance) => instance.isRunning));
      // Ignore the local instance of a stopped service. If another service publishes the same port on every host, the
      // port then reaches that service here too.
      const own = live.filter(
        ({ host, isRunning }) => host === input.self.id && (isRunning || service.isEnabled),
      );
      const inbound = addressesOf(
        narrowed(own, [
          (instance) => instance.isLeaving !== true,
          (instance) => instance.isHealthy,
          (instance) => instance.isRunning,
        ]),
      );
      const isExclusive = leaseNameOfService(service.id, input.inputs) !== null;
      const place = input.addresses?.get(service.name);
      const address = place === undefined ? undefined : serviceAddressOf(input.clusterId, place);
      const local = addressesOf(targets.filter(({ host }) => host === input.self.id));
      const others = targets.filter(({ host }) => host !== input.self.id);
      const external = addressesOf(own.filter(({ isExternal }) => isExternal));
      const ports = all.flatMap((port): RoutePort[] => {
        const number = numbers.get(`${service.name}/${port.name}`);
        if (number === undefined) return [];
        return [
          {
            name: port.name,
            protocol: port.protocol,
            number,
            container: port.container,
            ...insideOf(port, own),
            local,
            remote: hostAddressesOf(others),
            inbound,
            ...(external.length > 0 && { external }),
            ...(isExclusive && { isExclusive }),
            ...(!service.isEnabled && { isStopped: true }),
            ...(mayOpen(service, port, own, input) && fixedOf(service, port, taken)),
          },
        ];
      });
      return {
        service: service.name,
        name: serviceHost(service.name, input.env),
        ...(address !== undefined && { address }),
        ...(address !== undefined &&
          !live.some(({ isExternal }) => isExternal) &&
          hasOtherPorts(service, input) && {
            otherPorts: { local, remote: aliasesOf(others, address), inbound, isExclusive },
          }),
        ...callersOf(service, input),
        ports: ports.toSorted((a, b) => compareText(a.name, b.name)),
      };
    });
}

/**
 * The undeclared ports of a service in the host's network would be those of the host itself. Without the private
 * network, a service with `networks` is still reachable on all ports from its own host.
 */
function hasOtherPorts({ networkMode, run, networks }: Service, input: RenderInput): boolean {
  const isOpen = input.hasOtherPorts === true || networks !== undefined;
  return isOpen && networkMode !== 'host' && run === undefined;
}

function hostAddressesOf(instances: readonly LiveInstance[]): readonly string[] {
  return [...new Set(instances.map(({ hostAddress }) => hostAddress))].toSorted(compareText);
}

function aliasesOf(instances: readonly LiveInstance[], serviceAddress: string): readonly string[] {
  const tunneled = instances.filter(({ tunnel }) => tunnel !== undefined);
  return hostAddressesOf(tunneled).map((host) => aliasOf(host, serviceAddress));
}

/** Returns the declared ports, such as '8080/tcp', of local services that use the host network. */
function portsInHostNetwork(input: RenderInput): ReadonlySet<string> {
  const here = new Set(input.placements.map(({ service }) => service));
  const isActive = ({ id }: Service): boolean => {
    const lease = leaseNameOfService(id, input.inputs);
    return lease === null || input.held.has(lease);
  };
  return new Set(
    input.inputs.services
      .filter((one) => one.networkMode === 'host' && here.has(one.id) && isActive(one))
      .flatMap(({ ports }) => ports.map(({ host, protocol }) => `${host}/${protocol}`)),
  );
}

/**
 * Returns the old port number of local containers that were created before their service's container port changed, by
 * container address.
 */
function insideOf(
  { name, container }: ServicePort,
  own: readonly LiveInstance[],
): Pick<RoutePort, 'inside'> {
  const others = own.flatMap(({ address, ports }) => {
    const port = ports?.get(name) ?? container;
    return address === null || port === container ? [] : [[address, port] as const];
  });
  return others.length === 0 ? {} : { inside: Object.fromEntries(others) };
}

function callersOf(service: Service, { isolation }: RenderInput): Pick<ServiceRoute, 'callers'> {
  return isolation?.covers(service) ? { callers: isolation.callersOf(service, somePort) } : {};
}

/** A host that has lost the role keeps a port open until the service's instances have left it. */
function mayOpen(
  service: Service,
  { name }: ServicePort,
  own: readonly LiveInstance[],
  { isolation, inputs, self }: RenderInput,
): boolean {
  const reach = service.publish?.[name];
  if (isolation === undefined || reach === undefined || reach === 'loopback') return true;
  const { roles = [] } = inputs.hosts.find(({ id }) => id === self.id) ?? {};
  return own.length > 0 || isolation.isForwardedBy(service, reach, roles);
}

function fixedOf(
  { publish, networkMode }: Service,
  { name, host, protocol, expose }: ServicePort,
  taken: ReadonlySet<string>,
): { fixed?: FixedPort } {
  // With host networking, the process listens on the port directly, and a forwarding rule would interfere.
  if (host === undefined || networkMode === 'host') return {};
  const reach = publish?.[name] ?? 'host';
  if (reach === 'cluster' && taken.has(`${host}/${protocol}`)) return {};
  return { fixed: { number: host, reach, isPublic: expose === 'public' } };
}

function addressesOf(instances: readonly LiveInstance[]): readonly string[] {
  const addresses = instances.flatMap(({ address }) => (address === null ? [] : [address]));
  return [...new Set(addresses)].toSorted(compareText);
}

function targetsOf(live: readonly LiveInstance[]): readonly LiveInstance[] {
  return narrowed(live, [
    // Instances on dead hosts are a last resort. They may still work, because containers keep running when only the
    // daemon dies.
    (instance) => !instance.isDead,
    (instance) => instance.tunnel !== 'broken',
    (instance) => instance.isLeaving !== true,
    (instance) => instance.isHealthy,
    (instance) => !instance.isSuspect,
    (instance) => instance.isPlanned,
  ]);
}

/** Applies each filter in order, skipping any filter that would leave no items. */
function narrowed<T>(
  items: readonly T[],
  filters: readonly ((item: T) => boolean)[],
): readonly T[] {
  let left = items;
  for (const preference of filters) {
    const meeting = left.filter(preference);
    if (meeting.length > 0) left = meeting;
  }
  return left;
}

export function serviceHost(service: string, env: string): string {
  return `${service}.${env}.internal`;
}
