/**
 * Warns if a port that is published on all hosts is already used by another program on one of them. Clients that
 * connect to that host would reach the other program. Only that host can detect this, shortly after the service starts.
 */
import type { HostView } from '../../../crdt/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { reportedInstances } from '../../plan/reported.ts';
import { nodeOf } from '../member-access.ts';
import { until } from '../until.ts';
import type { OperationContext } from '../operation.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

/** How long to wait for a host to report its ports before warning about it. */
const reportTimeoutMs = 10_000;
const warningsMax = 20;

/** Waits for all hosts to report their published ports and returns the warnings. Pass null to check all services. */
export async function portWarnings(
  context: OperationContext,
  services: readonly string[] | null,
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const endMs = context.clock.monotonicMs() + reportTimeoutMs;
  const found = await until(context, {
    timeoutMs: 2 * reportTimeoutMs,
    check: () => {
      const { taken, awaited } = portReports(node, services);
      const isOver = context.clock.monotonicMs() >= endMs;
      return awaited.length === 0 || isOver ? [...taken, ...awaited] : null;
    },
    timedOut: () => ({
      what: 'waiting for hosts to report their ports',
      todo: 'the change was saved; check it with `trellis status`',
    }),
  });
  return found.slice(0, warningsMax);
}

interface SharedPort {
  /** The protocol and port number as hosts report them, such as 'tcp/8080'. */
  readonly key: string;
  /** The service and port name, such as 'site/http'. */
  readonly item: string;
}

function portReports(
  node: NodeApi,
  services: readonly string[] | null,
): { readonly taken: readonly string[]; readonly awaited: readonly string[] } {
  const ports = sharedPorts(node, services);
  const taken: string[] = [];
  const awaited: string[] = [];
  const hosts = node.hosts().filter((host) => host.liveness === 'alive');
  for (const host of ports.length === 0 ? [] : hosts) {
    const reported = readNames(node.fact('names', host.node)?.value);
    const own = portsInNetworkOf(node, host);
    for (const { key, item } of ports) {
      const fault = reported.faults.get(item);
      if (fault !== undefined) taken.push(`${host.name}: ${fault}`);
      else if (reported.open?.has(key) === false && !own.has(key))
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
    reportedInstances(node.fact(instancesTopic, host.node)?.value).flatMap(({ service }) => {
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
      .flatMap((host) => reportedInstances(node.fact(instancesTopic, host.node)?.value))
      .flatMap(({ service, state }) => (state === 'running' ? [service] : [])),
  );
  return [...node.envView().services.values()]
    .filter(({ name }) => running.has(name) && services?.includes(name) !== false)
    .filter(({ networkMode }) => networkMode !== 'host')
    .flatMap(({ name, ports, publish }) =>
      ports.flatMap((port) =>
        port.host !== undefined && publish?.[port.name] === 'cluster'
          ? [{ key: `${port.protocol}/${port.host}`, item: `${name}/${port.name}` }]
          : [],
      ),
    );
}

/**
 * Parses a host's report on its forwarded ports. `open` is null if the host runs an older release or lacks the
 * permission to forward ports.
 */
function readNames(value: unknown): {
  readonly faults: ReadonlyMap<string, string>;
  readonly open: ReadonlySet<unknown> | null;
} {
  const { faults, open } = (value ?? {}) as { readonly faults?: unknown; readonly open?: unknown };
  const all = Array.isArray(faults) ? (faults as readonly unknown[]) : [];
  return {
    faults: new Map(
      all.flatMap((fault) => {
        const { item, code, message } = (fault ?? {}) as Partial<Record<string, unknown>>;
        const isTaken = code === 'PORT_TAKEN' || code === 'CONFLICT';
        return isTaken && typeof item === 'string' && typeof message === 'string'
          ? [[item, message] as const]
          : [];
      }),
    ),
    open: Array.isArray(open) ? new Set(open as readonly unknown[]) : null,
  };
}
