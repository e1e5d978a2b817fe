/** Collects the values that the `/metrics` endpoint reports. */
import type { ApiCounters } from '../api/create-api.ts';
import type { Metric } from '../health/load/prometheus.ts';
import type { MemberLifecycle } from './lifecycle.ts';
import { openChoices } from '../health/state/conflict-ranges.ts';
import type { NetworkCounters } from '../net/limits.ts';
import { metricsKey } from '../health/load/metrics-service.ts';

export function collectMetrics(life: MemberLifecycle | null, api: ApiCounters): readonly Metric[] {
  const memory = process.memoryUsage();
  const cpu = process.cpuUsage();
  const base: Metric[] = [
    gauge('process_resident_memory_bytes', 'Resident memory of the daemon.', memory.rss),
    gauge(
      'process_cpu_seconds',
      'Total user and system CPU time used by the daemon.',
      (cpu.user + cpu.system) / 1e6,
    ),
    gauge(
      'trellis_api_connections',
      'Open API connections.',
      api.socketConnections + api.httpsConnections,
    ),
    counter(
      'trellis_api_connections_refused_total',
      'API connections rejected because a connection limit was reached.',
      api.connectionsRefused,
    ),
    counter(
      'trellis_api_handshakes_failed_total',
      'TLS handshakes that failed.',
      api.handshakesFailed,
    ),
    counter(
      'trellis_api_requests_refused_total',
      'HTTPS requests, logins and joins rejected for invalid credentials or by a rate limit.',
      api.requestsRefused,
    ),
  ];
  if (life === null) return base;
  return [...base, ...memberMetrics(life), ...(life.workload.find(metricsKey)?.scrape() ?? [])];
}

function memberMetrics({ member, blobs }: MemberLifecycle): Metric[] {
  const { node, network } = member;
  const groups = Map.groupBy(node.members(), ({ liveness }) => liveness);
  return [
    {
      name: 'trellis_members',
      help: 'Number of cluster members in each liveness state, as seen by this host.',
      type: 'gauge',
      samples: [...groups].map(([liveness, all]) => ({ labels: { liveness }, value: all.length })),
    },
    ...networkMetrics(network.counters()),
    counter(
      'trellis_plan_evaluations_total',
      'Evaluations of failover, rollouts and automatic planning.',
      node.planningCounts.evaluations,
    ),
    counter(
      'trellis_renders_total',
      "Computations of this host's desired state.",
      node.planningCounts.renders,
    ),
    counter(
      'trellis_envelopes_rejected_total',
      'Configuration changes rejected as invalid.',
      node.replica.documents.rejected,
    ),
    gauge(
      'trellis_envelopes_parked',
      'Configuration changes waiting for earlier changes that they depend on.',
      node.replica.documents.parkedCount(),
    ),
    counter(
      'trellis_facts_rejected_total',
      'Status records published by hosts that were rejected as invalid.',
      node.replica.facts.rejected,
    ),
    gauge(
      'trellis_conflicts',
      'Unresolved conflicts between concurrent configuration changes.',
      openChoices(node.conflicts()).length,
    ),
    counter(
      'trellis_blob_fetched_bytes_total',
      'Bytes of image layers and other files fetched from other cluster members.',
      blobs.fetchedBytes,
    ),
  ];
}

function networkMetrics(net: NetworkCounters): Metric[] {
  return [
    gauge('trellis_connections', 'Open connections to other cluster members.', net.connections),
    counter(
      'trellis_network_sent_bytes_total',
      'Message bytes sent to other cluster members.',
      net.bytesSent,
    ),
    counter(
      'trellis_network_received_bytes_total',
      'Message bytes received from other cluster members.',
      net.bytesReceived,
    ),
    counter(
      'trellis_network_frames_dropped_total',
      'Outgoing messages dropped because there was no connection, the queue was full or they were too large.',
      net.framesDroppedFull + net.framesDroppedUnconnected + net.framesDroppedTooLarge,
    ),
    counter(
      'trellis_strangers_refused_total',
      'Peer connections rejected because their key does not belong to a cluster member.',
      net.strangersRefused,
    ),
    counter(
      'trellis_connections_limited_total',
      'Peer connections rejected by a limit before authentication.',
      net.connectionsLimited,
    ),
    counter(
      'trellis_handshakes_failed_total',
      'Peer handshakes that failed.',
      net.handshakesFailed,
    ),
    counter(
      'trellis_protocol_errors_total',
      'Messages from cluster members that were malformed or not meant for this cluster.',
      net.protocolErrors,
    ),
  ];
}

function gauge(name: string, help: string, value: number): Metric {
  return { name, help, type: 'gauge', samples: [{ value }] };
}

function counter(name: string, help: string, value: number): Metric {
  return { name, help, type: 'counter', samples: [{ value }] };
}
