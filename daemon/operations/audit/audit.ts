/**
 * `trellis audit`: lists the operations run on one host, newest first, or the rejected requests of unauthenticated
 * clients.
 */
import type { NodeId } from '../../../crdt/ids.ts';
import { findHost, runOn } from '../find-host.ts';
import { isoTime } from '../../base/format-time.ts';
import { nodeOf, type Operation } from '../operation.ts';
import { auditedParams } from './audited-params.ts';
import type { AuditRow, StrangerRow } from '../../answers/cluster.ts';
import type { HostTools } from '../tools.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle } from '../handle.ts';
import { callOf } from '../../commands/call.ts';

/** The entries whose parameters the daemon chooses, so that they contain no input of a command. */
const daemonEntries = new Set([
  'host/abandon-data',
  'host/below-minimums',
  'join/attempt',
  'link/read',
]);

export function auditOperations(
  tools: HostTools,
  all: () => readonly Operation[],
): readonly Operation[] {
  return [
    handle(commands.audit, (context, { env, host: name, ...params }) => {
      if (name !== undefined) {
        const node = nodeOf(context, { env });
        const host = findHost(node, name);
        if (host.id !== node.self.host) return runOn(context, host, callOf('audit/ls', params));
      }
      return params.strangers === true
        ? unauthenticatedRows(tools, params.max)
        : auditRows(tools, params.max, all());
    }),
    handle(commands['audit seen'], (_context, { node }) => tools.auditHeadsOf(node as NodeId)),
  ];
}

function auditRows(tools: HostTools, max: number, all: readonly Operation[]): readonly AuditRow[] {
  const byName = new Map(all.map((one) => [`${one.group}/${one.command}`, one]));
  // Redact the parameters again when reading the log, because older releases logged more of them.
  const paramsOf = (name: string, params: AuditRow['params']): AuditRow['params'] =>
    daemonEntries.has(name) ? params : auditedParams(params, byName.get(name)?.publicParams);
  return tools.auditLines(max).map((line) => ({
    at: isoTime(line.atWallMs),
    seq: line.seq,
    operator: line.operator,
    via: line.via,
    group: line.group,
    command: line.command,
    params: paramsOf(`${line.group}/${line.command}`, line.params),
    result: line.outcome,
  }));
}

function unauthenticatedRows(tools: HostTools, max: number): readonly StrangerRow[] {
  return tools.unauthenticatedLines(max).map(({ atWallMs, asked, address, outcome, count }) => ({
    at: isoTime(atWallMs),
    asked,
    address,
    result: outcome,
    count,
  }));
}
