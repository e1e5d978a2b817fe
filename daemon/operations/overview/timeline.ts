/**
 * `trellis events --around TIME`: lists the events, configuration changes and container exits around a point in time.
 * Each host is asked for its container exits; for an unreachable host, the last ones that it reported are used.
 */
import { z } from 'zod';
import type { ContainerRuntime, InstanceRun } from '../../../plugins/container-runtime.ts';
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import type { MomentAnswer, MomentRow } from '../../answers/overview.ts';
import { askHosts, otherHosts } from '../ask-hosts.ts';
import { isoTime } from '../../base/format-time.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { instancesOf } from '../../health/state/host-rows.ts';
import { timeParam, parseTime } from '../time-param.ts';
import { rowOf } from '../history/past-edits.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { callOf } from '../../commands/call.ts';
import type { InstanceExit } from '../../../crdt/facts/instances-fact.ts';
import { isHome, selfHost } from '../../member/self.ts';
import { eventRows } from '../../health/state/event-rows.ts';

const spanMsMax = 400 * 86_400_000;
const spanMsDefault = 60_000;
const rowsMax = 1_000;
/** How long to wait for other hosts before responding without their data. */
const waitMs = 3_000;

/** A range of wall-clock time. `untilMs` is exclusive. */
interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

const momentParams = {
  at: timeParam,
  /** The length of the time range, centered on `at`. */
  spanMs: z.int().min(1).max(spanMsMax).default(spanMsDefault),
  /** End the range at `at` instead of centering it. To page backward, pass the time of the oldest row received. */
  isBefore: z.boolean().optional(),
  /** The maximum number of rows. Those closest to `at` are returned. */
  max: z.int().min(1).max(rowsMax).default(rowsMax),
};

export const momentOperations: readonly Operation[] = [
  handle(commands.moment, { params: momentParams, run: momentOf }),
  handle(commands['instance ends'], {
    params: { fromMs: z.number(), untilMs: z.number() },
    run: (context, span) => localExits(nodeOf(context), context.runtime, span),
  }),
];

async function momentOf(
  context: OperationContext,
  given: ParamsOf<typeof commands.moment, typeof momentParams>,
): Promise<MomentAnswer> {
  const node = memberOf(context, given);
  const atMs = Date.parse(parseTime(given.at, context.clock.wallMs()) ?? '');
  const laterMs = given.isBefore === true ? 0 : given.spanMs / 2;
  const span = { fromMs: Math.max(0, atMs + laterMs - given.spanMs), untilMs: atMs + laterMs };
  const call = callOf('instance/ends', span);
  const { answers, unheard } = await askHosts(context, otherHosts(node), call, waitMs);
  const silent = new Set(unheard.map(({ host }) => host));
  const rows = [
    ...eventsIn(node, span),
    ...editsIn(node, span),
    ...localExits(node, context.runtime, span),
    ...answers.flat(),
    ...lastReportedExits(node, silent, span),
  ];
  const near = rows
    .toSorted((a, b) => Math.abs(Date.parse(a.at) - atMs) - Math.abs(Date.parse(b.at) - atMs))
    .slice(0, given.max)
    .toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return {
    from: isoTime(span.fromMs),
    until: isoTime(span.untilMs),
    rows: near,
    leftOut: rows.length - near.length,
    unheard,
  };
}

function isIn(at: number, { fromMs, untilMs }: Span): boolean {
  return at >= fromMs && at < untilMs;
}

function eventsIn(node: NodeApi, span: Span): MomentRow[] {
  return eventRows(node)
    .filter(({ at }) => isIn(Date.parse(at), span))
    .map(({ seq: _seq, details: _details, ...event }) => ({ ...event, what: 'event' }));
}

function editsIn(node: NodeApi, span: Span): MomentRow[] {
  return node.past
    .edits()
    .filter(({ atWallMs }) => isIn(atWallMs, span))
    .slice(0, rowsMax)
    .map((edit) => {
      const { at, operator, message: text, hash } = rowOf(node, edit);
      return { at, what: 'edit', host: null, severity: 'info', text, operator, hash };
    });
}

function localExits(node: NodeApi, runtime: ContainerRuntime | null, span: Span): MomentRow[] {
  if (runtime === null || !isHome(node)) return [];
  const self = selfHost(node);
  return instancesOf(node, self).instances.flatMap(({ instance }) =>
    runtime
      .runs(instance)
      .filter(({ endedAt }) => endedAt !== null && isIn(Date.parse(endedAt), span))
      .map((run) => exitRow(self.name, instance, { ...run, atMs: Date.parse(run.endedAt ?? '') })),
  );
}

/** Returns the last reported container exits of hosts that could not be queried. */
function lastReportedExits(node: NodeApi, hosts: ReadonlySet<string>, span: Span): MomentRow[] {
  const names = hostNames(node);
  return node
    .hosts()
    .filter(({ id }) => hosts.has(names.get(id) ?? id))
    .flatMap((host) =>
      instancesOf(node, host).instances.flatMap(({ instance, lastEnd }) =>
        lastEnd !== undefined && isIn(lastEnd.atMs, span)
          ? [exitRow(host.name, instance, lastEnd)]
          : [],
      ),
    );
}

function exitRow(
  host: string,
  instance: string,
  { atMs, exitCode, text, isOwn }: InstanceExit & Pick<InstanceRun, 'isOwn'>,
): MomentRow {
  return {
    at: isoTime(atMs),
    what: 'end',
    host,
    severity: exitCode === 0 || isOwn === true ? 'info' : 'warn',
    text: `${instance} exited: ${text}`,
    instance,
    exitCode,
  };
}
