/** The Prometheus metrics of all hosts and services. Hosts publish their usage only while one of them is scraped. */
import { z } from 'zod';
import { isJoining, serviceAvailability } from './availability.ts';
import { flagOrFalse, recordOf } from '../../crdt/shapes.ts';
import { defineFact } from '../../crdt/facts/topic.ts';
import type { Metric, MetricSample } from '../../daemon/health/load/prometheus.ts';
import { findingsIn } from '../../daemon/health/findings/findings.ts';
import { isInformational } from '../../daemon/answers/finding-kinds.ts';
import { protectionStates } from '../../daemon/answers/protection.ts';
import type { Situation } from '../../daemon/health/situation.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { UsageName } from '../../daemon/answers/load.ts';

const amounts = recordOf(z.number());
export const usageTopic = defineFact(
  'usage',
  z.object({
    isScraped: flagOrFalse,
    host: amounts,
    capacity: amounts,
    services: recordOf(amounts),
  }),
);

/** Larger clusters publish less often, because every host receives every fact. */
export function publishEveryMs(node: NodeApi): number {
  return Math.max(30_000, node.allHosts().length * 300);
}

/** Lists the usage facts that are still current. */
export function usageFacts(node: NodeApi) {
  const ageMsMax = 3 * publishEveryMs(node);
  return node.facts(usageTopic).filter(({ ageMs }) => ageMs < ageMsMax);
}

const usageMetrics: Readonly<Record<UsageName, readonly [string, string]>> = {
  cores: ['cpu_cores', 'CPU cores'],
  memoryBytes: ['memory_bytes', 'Memory'],
  diskBytes: ['disk_bytes', 'Space on the disk of the state directory'],
  networkIn: ['network_receive_bytes_per_second', 'Incoming network bandwidth'],
  networkOut: ['network_transmit_bytes_per_second', 'Outgoing network bandwidth'],
  diskRead: ['disk_read_bytes_per_second', 'Disk read bandwidth'],
  diskWrite: ['disk_write_bytes_per_second', 'Disk write bandwidth'],
};

type Labels = Readonly<Record<string, string>>;

type Rows<Value = unknown> = readonly (readonly [Labels, Value])[];

/** Rows without a numeric value are left out. */
function gauge(name: string, help: string, rows: Rows): Metric {
  const samples = rows.flatMap(([labels, value]) =>
    typeof value === 'number' ? { labels, value } : [],
  );
  return { name: `trellis_${name}`, help, type: 'gauge', samples };
}

function usage(
  prefix: string,
  what: string,
  rows: Rows<Record<string, number>>,
): readonly Metric[] {
  return Object.entries(usageMetrics).map(([field, [name, help]]) =>
    gauge(
      `${prefix}_${name}`,
      `${help} ${what}.`,
      rows.map(([labels, values]) => [labels, values[field]]),
    ),
  );
}

export function environmentMetrics(seen: Situation, nowMs: number): readonly Metric[] {
  const { cluster, env } = seen;
  const labeled = ({ labels, value }: MetricSample): MetricSample => ({
    labels: { cluster, env, ...labels },
    value,
  });
  return gaugesOf(seen, nowMs).map((one) => ({ ...one, samples: one.samples.map(labeled) }));
}

function gaugesOf(seen: Situation, nowMs: number): readonly Metric[] {
  const { node } = seen.world;
  const hosts = node
    .hosts()
    .filter((one) => one.liveness !== 'left' && !isJoining(node, one, nowMs));
  const names = new Map<string, string>(
    hosts.flatMap((one) => (one.liveness === 'dead' ? [] : [[one.node, one.name]])),
  );
  const facts = usageFacts(node).flatMap(({ owner, value: fact }) =>
    names.has(owner) ? { host: names.get(owner)!, fact } : [],
  );
  const services = seen.services.map((one) => ({ ...one, labels: { service: one.row.name } }));
  const isUp = { up: 1, down: 0, unknown: null };
  const findings = findingsIn(seen).filter((one) => !isInformational(one));
  const ofHosts = (field: 'host' | 'capacity'): Rows<Record<string, number>> =>
    facts.map(({ host, fact }) => [{ host }, fact[field]]);
  const ofServices: Rows<Record<string, number>> = facts.flatMap(({ host, fact }) =>
    Object.entries(fact.services).map(([service, values]) => [{ host, service }, values] as const),
  );
  return [
    gauge(
      'host_up',
      'Whether the host is reachable.',
      hosts.map((one) => [{ host: one.name }, Number(names.has(one.node))]),
    ),
    ...usage('host', 'that the host uses', ofHosts('host')),
    ...usage('host_capacity', 'that the host has', ofHosts('capacity')),
    gauge(
      'service_up',
      'Whether the service has a healthy instance.',
      services.map((one) => [one.labels, isUp[serviceAvailability(node, one)]]),
    ),
    ...(['desired', 'running', 'healthy'] as const).map((field) =>
      gauge(
        `service_instances_${field}`,
        `Number of ${field} instances.`,
        services.map(({ labels, row }) => [labels, row[field]]),
      ),
    ),
    ...usage('service', 'that the service uses on a host', ofServices),
    gauge(
      'project_protection',
      'Whether the project survives the loss of a host: 1 for its current state, and 0 for the others.',
      seen.protection.flatMap(({ project, state: current }) =>
        protectionStates.map((state) => [{ project, state }, Number(state === current)] as const),
      ),
    ),
    gauge(
      'findings',
      'Number of unacknowledged findings.',
      ['warn', 'bad'].map((severity) => [
        { severity },
        findings.filter((one) => one.severity === severity && one.acknowledged === null).length,
      ]),
    ),
    gauge(
      'finding',
      'A current finding: 1, or 0 if it is acknowledged.',
      findings.map(({ id, severity, acknowledged }) => [
        { id, severity },
        Number(acknowledged === null),
      ]),
    ),
  ].filter(({ samples }) => samples.length > 0);
}
