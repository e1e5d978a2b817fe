/** Implements the search of the stored log. */
import type { HostId } from '../../crdt/ids.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import type { LogSearchAnswer } from './answers.ts';
import commands from './commands.ts';
import { askAs, gather } from './search/gather.ts';
import { idAt, pageLinesMax, readSchema, type Filter } from './search/protocol.ts';
import { scannerKey } from './search/scan.ts';
import { allSeries } from './service.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { findHost } from '../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../daemon/operations/handle.ts';
import { parseTime, timeParam } from '../../daemon/operations/time-param.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { findService, serviceNamed } from '../../daemon/operations/services/named-service.ts';
import { findProject } from '../../daemon/sdk/cluster.ts';

const params = { before: timeParam.optional() };
type SearchParams = ParamsOf<(typeof commands)['log search'], typeof params>;

export function logOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['log search'], { params, run: search }),
    handle(commands['log read'], {
      params: { request: readSchema },
      run: ({ isAdmin, isViewer, signal }, { request }) => {
        const reader = isAdmin ? 'admin' : isViewer ? 'viewer' : 'operator';
        return tools.plugin(scannerKey).answer(request, reader, signal);
      },
    }),
  ];
}

async function search(context: OperationContext, given: SearchParams): Promise<LogSearchAnswer> {
  const node = nodeOf(context, given);
  const filter = filterOf(node, given, context.clock.wallMs());
  const hosts = given.host === undefined ? undefined : hostsNamed(node, given.host);
  const found = await gather(node, askAs(context), filter, hosts);
  const { lines: all, next, notices } = found;
  // The lines of a removed service stay readable, so only a name without lines can be a mistake.
  if (given.service !== undefined && all.length === 0 && next === '' && !given.cursor)
    findService(node, serviceNamed(node, given.service));
  const unique = new Map(all.map((one) => [given.boots ? one.hostId + one.boot : one.id, one]));
  const lines = [...unique.values()].toReversed().map((line) => {
    const { atMs, hostId: _hostId, series: _series, ...rest } = line;
    return { at: new Date(atMs).toISOString(), ...rest };
  });
  return { lines, cursor: next || null, notices };
}

function filterOf(node: NodeApi, given: SearchParams, nowMs: number): Filter {
  const { service, project, source, grep, boot, level } = given;
  const untilMs =
    given.before === undefined ? Infinity : Date.parse(parseTime(given.before, nowMs)!);
  const span = {
    sinceMs: nowMs - (given.sinceMs ?? nowMs),
    before: given.cursor ?? idAt(untilMs),
  };
  if (given.boots) return { ...span, series: ['records'], sources: ['boot'], limit: pageLinesMax };
  const services = [
    ...(service === undefined ? [] : [serviceNamed(node, service)]),
    ...(project === undefined ? [] : findProject(node, project).services.map(({ name }) => name)),
  ];
  return {
    ...span,
    ...(services.length > 0 ? { series: ['service'], services } : { series: [...allSeries] }),
    ...(given.instance === undefined ? {} : { sources: [given.instance] }),
    source,
    grep,
    boot,
    level,
    hidesMetrics: !source,
    limit: given.tail,
  };
}

/** A name covers the current host and the removed hosts that had it. */
function hostsNamed(node: NodeApi, name: string): readonly HostId[] {
  const named = [...node.hosts(), ...node.formerHosts()].filter((host) => host.name === name);
  return named.length > 0 ? named.map(({ id }) => id) : [findHost(node, name).id];
}
