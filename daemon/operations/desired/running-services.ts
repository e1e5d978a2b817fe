/** Tells where the services of a project run, and at which URLs clients reach them. */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { Service } from '../../../crdt/objects.ts';
import { serviceStatuses } from '../../health/services/service-rows.ts';
import { instanceRows } from '../../health/state/host-rows.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { RunningService } from '../../answers/desired.ts';
import { siteUrls } from '../../../plugins/sites/operations/reachability.ts';

export function runningServices(
  context: OperationContext,
  names: readonly string[],
): readonly RunningService[] {
  const node = nodeOf(context);
  const instances = instanceRows(node, {}).filter(({ state }) => state === 'running');
  const sites = siteUrls(context);
  return serviceStatuses(node).flatMap(({ row: { name, condition } }) => {
    const service = node.envView().services.get(name);
    if (service === undefined || !names.includes(name)) return [];
    const own = instances.flatMap((one) => (one.service === name ? one.host : []));
    const hosts = [...new Set(own)].toSorted();
    const address = node.hosts().find((host) => host.name === hosts[0])?.address ?? hosts[0];
    const domains = sites.flatMap((site) => (site.service === name ? site.url : []));
    const urls = address === undefined ? [] : [...domains, ...portUrls(service, address)];
    return { name, condition, hosts, urls };
  });
}

/** The usual ports of databases and message brokers. A Compose file does not say which protocol a port speaks. */
const notHttp = new Set([1433, 1883, 3306, 5432, 5672, 6379, 9092, 11_211, 27_017]);

function portUrls({ ports, publish = {} }: Service, hostAddress: string): readonly string[] {
  return ports.flatMap(({ name, container, host, protocol }) => {
    if (host === undefined) return [];
    const reach = publish[name] ?? '';
    const address = reach === 'loopback' ? '127.0.0.1' : isHostAddress(reach) ? reach : hostAddress;
    const isHttp = container === 80 || (container >= 1024 && !notHttp.has(container));
    const web = container === 443 || container === 8443 ? 'https' : isHttp ? 'http' : 'tcp';
    return `${protocol === 'udp' ? 'udp' : web}://${address.includes(':') ? `[${address}]` : address}:${host}`;
  });
}
