/**
 * `trellis audit`: lists the operations run on one host, newest first, or the rejected requests of unauthenticated
 * clients.
 */
import { z } from 'zod';
import type { NodeId } from '../../../crdt/ids.ts';
import { define, envParam, params } from '../define.ts';
import { findHost, runOn } from '../find-host.ts';
import { isoOf } from '../format-time.ts';
import { nodeOf } from '../member-access.ts';
import { auditedParams } from './audited-params.ts';
import type { AuditRow, StrangerRow } from '../cluster/cluster-answers.ts';
import type { Operation } from '../operation.ts';
import type { HostTools } from '../tools.ts';

const entriesMax = 10_000;

export function auditOperations(tools: HostTools): readonly Operation[] {
  return [
    define({
      group: 'audit',
      command: 'ls',
      summary: 'List who ran which operations on this host',
      access: 'viewer',
      privilege: 'none',
      isMutation: false,
      params: params({
        ...envParam,
        host: z.string().max(64).optional(),
        max: z.int().min(1).max(entriesMax).default(50),
        strangers: z.boolean().optional(),
      }),
      run: (context, given): Promise<readonly AuditRow[] | readonly StrangerRow[]> => {
        if (given.host !== undefined) {
          const node = nodeOf(context, given);
          const host = findHost(node, given.host);
          const { max, strangers } = given;
          const call = {
            group: 'audit',
            command: 'ls',
            params: { max, ...(strangers === undefined ? {} : { strangers }) },
          };
          if (host.id !== node.self.host)
            return runOn(context, host, call) as Promise<readonly AuditRow[]>;
        }
        if (given.strangers === true) return Promise.resolve(unauthenticatedRows(tools, given.max));
        const rows = tools.auditLines(given.max).map((line) => ({
          at: isoOf(line.atWallMs),
          seq: line.seq,
          operator: line.operator,
          via: line.via,
          group: line.group,
          command: line.command,
          // Redact the parameters again when reading the log, because older releases logged complete command lines.
          params: auditedParams(line.params),
          result: line.outcome,
        }));
        return Promise.resolve(rows);
      },
    }),
    define({
      group: 'audit',
      command: 'seen',
      summary: 'Show the audit log hashes that this host has recorded for another host',
      access: 'viewer',
      privilege: 'none',
      isMutation: false,
      params: params({ ...envParam, node: z.string().regex(/^[0-9a-f]{64}$/) }),
      run: (_context, given) => Promise.resolve(tools.auditHeadsOf(given.node as NodeId)),
    }),
  ];
}

function unauthenticatedRows(tools: HostTools, max: number): readonly StrangerRow[] {
  return tools.strangerLines(max).map(({ atWallMs, asked, address, outcome, count }) => ({
    at: isoOf(atWallMs),
    asked,
    address,
    result: outcome,
    count,
  }));
}
