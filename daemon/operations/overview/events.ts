/** `trellis events [-f]`: lists and follows the events of all hosts, oldest first. */
import type { EventRow } from '../../answers/overview.ts';
import { nodeOf, type Operation, type OperationContext, type StreamIo } from '../operation.ts';
import { ioOf } from '../logs/logs.ts';
import { timeParam, parseTime } from '../time-param.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { invalid } from '../../base/errors.ts';
import { eventRows } from '../../health/state/event-rows.ts';

const timeParams = { from: timeParam.optional(), until: timeParam.optional() };

export const eventsOperations: readonly Operation[] = [
  handle(commands.events, { params: timeParams, run: listEvents }),
];

async function listEvents(
  context: OperationContext,
  given: ParamsOf<typeof commands.events, typeof timeParams>,
): Promise<readonly EventRow[] | null> {
  const node = nodeOf(context, given);
  if (given.follow && given.until !== undefined)
    throw invalid('`follow` and `until` cannot be used together');
  const { io, result } = ioOf(context);
  const rows = eventRows(node);
  const nowMs = context.clock.wallMs();
  const [fromMs, untilMs] = [msOf(given.from, nowMs) ?? 0, msOf(given.until, nowMs) ?? Infinity];
  const isMeant = ({ at }: EventRow): boolean =>
    Date.parse(at) >= fromMs && Date.parse(at) < untilMs;
  const sent = new Map<string, number>();
  for (const row of rows) sent.set(row.host, Math.max(sent.get(row.host) ?? 0, row.seq));
  const past = rows.filter(isMeant);
  for (const row of given.max === 0 ? [] : past.slice(-given.max)) await io.send(row);
  if (given.follow) await follow(context, sent, io);
  const { messages } = result();
  return (messages as EventRow[] | undefined) ?? null;
}

/** Converts a time parameter to milliseconds, or returns null if it was not given. */
function msOf(moment: string | undefined, nowMs: number): number | null {
  return moment === undefined ? null : Date.parse(parseTime(moment, nowMs) ?? '');
}

/**
 * Streams new events until the caller disconnects. A single send loop keeps them in order, and a slow reader delays
 * only its own stream.
 */
async function follow(
  context: OperationContext,
  sent: Map<string, number>,
  io: StreamIo,
): Promise<void> {
  const node = nodeOf(context);
  let changed = Promise.withResolvers<void>();
  const unsubscribe = node.onChange(() => changed.resolve());
  // The bus also aborts the signal if the operation fails.
  context.signal.addEventListener('abort', () => {
    unsubscribe();
    changed.resolve();
  });
  while (!context.signal.aborted) {
    changed = Promise.withResolvers();
    const row = eventRows(node).find(({ host, seq }) => seq > (sent.get(host) ?? -1));
    if (row !== undefined) sent.set(row.host, row.seq);
    await (row === undefined ? changed.promise : io.send(row));
  }
}
