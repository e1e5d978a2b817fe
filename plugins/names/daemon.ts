/** Runs name resolution and port forwarding for services on each host, and implements `trellis names show`. */
import { join } from 'node:path';
import commands from './commands.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { dockerKey } from '../docker/plugin.ts';
import { compareText } from '../../crdt/codec.ts';
import type { Service, ServicePort } from '../../crdt/objects.ts';
import { unlistedPortsOf } from '../../crdt/containers/image-ports.ts';
import { serviceAddressOf } from '../../crdt/addresses/service-address.ts';
import { virtualAddressOf } from '../../crdt/addresses/virtual-address.ts';
import { nodeOf, type Operation } from '../../daemon/operations/operation.ts';
import { namesPlugin } from './host/names.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { isRoutable } from '../../daemon/plan/render/render-settings.ts';
import type { NameRow } from '../../daemon/answers/service.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { findHost, runOn } from '../../daemon/operations/find-host.ts';
import { handle } from '../../daemon/operations/handle.ts';
import { hostFactOf, instancesOf } from '../../daemon/health/state/host-rows.ts';
import { serviceName } from '../../daemon/operations/services/named-service.ts';
import { imageOf } from '../../crdt/stored-images.ts';

export const namesOperations: readonly Operation[] = [
  handle(commands['names show'], (context, given) => {
    const node = nodeOf(context, given);
    const host = given.host === undefined ? null : findHost(node, given.host);
    if (host === null || host.id === node.self.host) return nameRows(node);
    return runOn(context, host, callOf('names/show', {}));
  }),
];

function nameRows(node: NodeApi): NameRow[] {
  const view = node.envView();
  const sites = [...view.sites.values()];
  return [...view.services.values()]
    .filter(isRoutable)
    .toSorted((a, b) => compareText(a.name, b.name))
    .flatMap((service) => {
      const place = view.addresses?.get(service.name);
      const own =
        place === undefined ? {} : { ownAddress: serviceAddressOf(node.clusterId, place) };
      const ports = [
        ...service.ports,
        ...unlistedPortsOf(service, imageOf(service, view.images), sites),
      ];
      return ports.map((port) => {
        const number = view.numbers.get(`${service.name}/${port.name}`) ?? null;
        return {
          service: service.name,
          name: serviceName(node, service.name),
          address: virtualAddressOf(node.clusterId),
          ...own,
          port: port.name,
          protocol: port.protocol,
          number,
          container: port.container,
          targets: targetsOf(node, { service, port, number }),
        };
      });
    });
}

function targetsOf(
  node: NodeApi,
  what: { service: Service; port: ServicePort; number: number | null },
): string[] {
  const targets = new Set<string>();
  for (const host of node.hosts()) {
    if (host.liveness === 'dead' || host.liveness === 'left') continue;
    for (const fact of instancesOf(node, host).instances) {
      const isUsable = fact.state === 'running' && fact.health !== 'unhealthy';
      if (fact.service !== what.service.name || !isUsable) continue;
      if (host.id === node.self.host) {
        const isOnHost = what.service.networkMode === 'host';
        const own = isOnHost ? host.address : fact.address;
        if (own !== null) targets.add(`${own}:${what.port.container}`);
      } else if (what.number !== null) {
        const address = host.address ?? hostFactOf(node, host)?.advertise;
        if (address !== undefined) targets.add(`${address}:${what.number}`);
      }
    }
  }
  return [...targets].toSorted(compareText);
}

export default definePlugin({
  operations: () => namesOperations,
  host: (host) => {
    const settings = { hostsFile: host.hostsFile, proxyRunDir: join(host.runDir, 'ipv6') };
    const names = namesPlugin(settings, () => host.find(dockerKey)?.sharedBridges() ?? null);
    return {
      plugin: {
        name: names.name,
        // The plugin may have freed a port that a container is waiting for, so its requests reconcile all plugins.
        start: (context) =>
          names.start({ ...context, requestReconcile: () => host.requestReconcile() }),
      },
      opens: ['number', 'fixed'],
    };
  },
});
