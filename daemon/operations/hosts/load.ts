/** `trellis host load` and `service load`: fetch the last hour of resource usage from the hosts, or a longer period from the log. */
import { ClusterError } from '../../base/errors.ts';
import type { LoadHistory } from '../../health/load/load-history.ts';
import { stepMs } from '../../health/load/samples.ts';
import type { NodeApi } from '../../node-api.ts';
import { askHosts, otherHosts } from '../ask-hosts.ts';
import { handle } from '../handle.ts';
import { findHost, runOn, nearestHost } from '../find-host.ts';
import { isoTime } from '../../base/format-time.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import type {
  HostLoadAnswer,
  InstanceLoad,
  LoadSeries,
  UsageHistory,
  UsageName,
} from '../../answers/load.ts';
import { findService } from '../services/named-service.ts';
import type { HostTools } from '../tools.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { serviceCommands } from '../../commands/core/services.ts';
import { metricsKey } from '../../health/load/metrics-service.ts';
import type { HostView } from '../../../crdt/model.ts';
import { callOf, type TypedCall } from '../../commands/call.ts';
import { instancesOf } from '../../health/state/host-rows.ts';
import { isHome, selfHost } from '../../member/self.ts';

export function loadOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(hostCommands['host load'], async (context, given) => {
      const node = nodeOf(context, given);
      const host = given.host === undefined ? selfHost(node) : findHost(node, given.host);
      const { sinceMs } = given;
      if (sinceMs !== undefined)
        return recordedLoad(host, await historyOf(context, tools, 'host', host.name, sinceMs));
      if (host.id === node.self.host) return loadHere(tools.load(), host.name);
      return await runOn(context, host, callOf('host/load', {})).catch((error: unknown) => {
        if (!(error instanceof ClusterError) || error.code !== 'NOT_FOUND') throw error;
        const reason = `${host.name} runs an older release that does not record resource usage`;
        throw new ClusterError('CONFLICT', { reason, todo: 'upgrade Trellis on that host' }, error);
      });
    }),
    handle(serviceCommands['service load'], async (context, given) => {
      const { service: typed } = given;
      if (given.sinceMs !== undefined) {
        const { name } = findService(memberOf(context, given), typed);
        const history = await historyOf(context, tools, 'service', name, given.sinceMs);
        return { service: name, instances: [], unheard: [], history };
      }
      if (context.caller.via === 'peer') {
        const here = instancesHere(tools.load(), nodeOf(context, given), typed);
        return { service: typed, instances: here, unheard: [] };
      }
      const node = memberOf(context, given);
      const { name: service } = findService(node, typed);
      const here = isHome(node) ? instancesHere(tools.load(), node, service) : [];
      const call = callOf('service/load', { service });
      const { answers, unheard } = await askHosts(context, othersThatRun(node, service), call);
      const there = answers.flatMap((one) => one.instances);
      const instances = [...here, ...there].toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
      return { service, instances, unheard };
    }),
  ];
}

async function historyOf(
  context: OperationContext,
  tools: HostTools,
  kind: 'host' | 'service',
  name: string,
  sinceMs: number,
): Promise<UsageHistory> {
  const node = nodeOf(context);
  if (isHome(node)) return await tools.plugin(metricsKey).history(kind, name, sinceMs);
  const call: TypedCall<{ readonly history?: UsageHistory }> =
    kind === 'host'
      ? callOf('host/load', { host: name, sinceMs })
      : callOf('service/load', { service: name, sinceMs });
  return (await runOn(context, nearestHost(node), call)).history!;
}

function recordedLoad({ name: host, capacity }: HostView, history: UsageHistory): HostLoadAnswer {
  const means = (name: UsageName): LoadSeries =>
    history.usage.find((one) => one.name === name)?.mean ?? [];
  return {
    host,
    start: history.start,
    stepMs: history.stepMs,
    cores: means('cores'),
    memoryBytes: means('memoryBytes'),
    diskBytes: means('diskBytes'),
    total: { cores: capacity?.cpu ?? 0, memoryBytes: capacity?.memoryBytes ?? 0, diskBytes: 0 },
    history,
  };
}

function loadHere(history: LoadHistory, host: string): HostLoadAnswer {
  const { cores, memory, disk, now } = history.host();
  return {
    host,
    start: isoTime(history.startMs()),
    stepMs,
    cores: rounded(cores),
    memoryBytes: memory,
    diskBytes: disk,
    total: {
      cores: now?.cores ?? 0,
      memoryBytes: now?.memory.totalBytes ?? 0,
      diskBytes: now?.disk.totalBytes ?? 0,
    },
  };
}

function instancesHere(history: LoadHistory, node: NodeApi, service: string): InstanceLoad[] {
  const times = { host: selfHost(node).name, start: isoTime(history.startMs()), stepMs };
  return history.service(service).map(({ instance, cores, memory }) => ({
    instance,
    ...times,
    cores: rounded(cores),
    memoryBytes: memory,
  }));
}

function othersThatRun(node: NodeApi, service: string): ReturnType<NodeApi['hosts']> {
  return otherHosts(node).filter((host) =>
    instancesOf(node, host).instances.some((one) => one.service === service),
  );
}

function nameOf({ instance, host }: InstanceLoad): string {
  return `${instance} ${host}`;
}

/** Rounds CPU usage to a thousandth of a core. */
function rounded(series: LoadSeries): LoadSeries {
  return series.map((value) => (value === null ? null : Math.round(value * 1_000) / 1_000));
}
