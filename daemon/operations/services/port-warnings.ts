/**
 * Warns if a port that is published on all hosts is already used by another program on one of them. Clients that
 * connect to that host would reach the other program. Only that host can detect this, shortly after the service starts.
 */
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { isolationOf } from '../../../crdt/projects/isolation.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { waitAtMost } from '../until.ts';
import { namesTopic } from '../../../crdt/facts/names-fact.ts';
import { instancesOf } from '../../health/state/host-rows.ts';

/** How long to wait for a host to report its ports before warning about it. */
const reportTimeoutMs = 10_000;
const warningsMax = 20;

/** Waits for all hosts to report their published ports and returns the warnings. Pass null to check all services. */
export async function portWarnings(
  context: OperationContext,
  services: readonly string[] | null,
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const isReported = (): true | null => portReports(node, services).awaited.length === 0 || null;
  await waitAtMost(context, reportTimeoutMs, isReported);
  const { taken, awaited } = portReports(node, services);
  return [...taken, ...awaited].slice(0, warningsMax);
}

interface SharedPort {
  /** The protocol and port number as hosts report them, such as 'tcp/8080'. */
  readonly key: string;
  /** The service and port name, such as 'site/http'. */
  readonly item: string;
  readonly service: Service;
}

function portReports(
  node: NodeApi,
  services: readonly string[] | null,
): { readonly taken: readonly string[]; readonly awaited: readonly string[] } {
  const ports = sharedPorts(node, services);
  const inputs = node.committedPlan()?.inputs;
  const isolation = inputs && isolationOf(inputs, node.envView());
  const taken: string[] = [];
  const awaited: string[] = [];
  const hosts = node.hosts().filter((host) => host.liveness === 'alive');
  for (const host of ports.length === 0 ? [] : hosts) {
    const { faults = [], open } = node.fact(namesTopic, host.node)?.value ?? {};
    const conflicts = faults.filter(({ code }) => code === 'PORT_TAKEN' || code === 'CONFLICT');
    const own = portsInNetworkOf(node, host);
    const { roles = [] } = inputs?.hosts.find(({ id }) => id === host.id) ?? {};
    for (const { key, item, service } of ports) {
      if (isolation?.isForwardedBy(service, 'cluster', roles) === false) continue;
      const fault = conflicts.findLast((one) => one.item === item)?.message;
      if (fault) taken.push(`${host.name}: ${fault}`);
      else if (open?.includes(key) === false && !own.has(key))
        awaited.push(
          `${host.name} has not confirmed that it forwards port ${key} to ${item}: run \`trellis doctor --host ${host.name}\``,
        );
    }
  }
  return { taken, awaited };
}

/** Returns the ports that services with host networking bind directly on this host. These ports are not forwarded. */
function portsInNetworkOf(node: NodeApi, host: HostView): ReadonlySet<string> {
  const { services } = node.envView();
  return new Set(
    instancesOf(node, host).instances.flatMap(({ service }) => {
      const { networkMode, ports = [] } = services.get(service) ?? {};
      return networkMode === 'host' ? ports.map((port) => `${port.protocol}/${port.host}`) : [];
    }),
  );
}

/**
 * Returns the ports that running services publish on all hosts. Services that are not running are skipped, because
 * their ports are not forwarded yet.
 */
function sharedPorts(node: NodeApi, services: readonly string[] | null): readonly SharedPort[] {
  const running = new Set(
    node
      .hosts()
      .flatMap((host) => instancesOf(node, host).instances)
      .flatMap(({ service, state }) => (state === 'running' ? [service] : [])),
  );
  return [...node.envView().services.values()]
    .filter(({ name }) => running.has(name) && services?.includes(name) !== false)
    .filter(({ networkMode }) => networkMode !== 'host')
    .flatMap((service) =>
      service.ports.flatMap((port) =>
        port.host !== undefined && service.publish?.[port.name] === 'cluster'
          ? [
              {
                key: `${port.protocol}/${port.host}`,
                item: `${service.name}/${port.name}`,
                service,
              },
            ]
          : [],
      ),
    );
}
