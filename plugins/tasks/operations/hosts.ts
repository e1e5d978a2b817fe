/** Selects hosts, and reads their tasks and output. A host that does not respond is read from the copies of its log. */
import { compareText } from '../../../crdt/codec.ts';
import type { HostView } from '../../../crdt/model.ts';
import { asClusterError, ClusterError } from '../../../daemon/base/errors.ts';
import { memberOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { logsKey } from '../../logs/service.ts';
import type { HostTask, TaskOutput, TaskReport } from '../answers.ts';
import { statusSource } from '../runner.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { askHosts, withTimeout } from '../../../daemon/operations/ask-hosts.ts';
import { callOf, type TypedCall } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { isHome } from '../../../daemon/member/self.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

export const responseMsMax = 10_000;
/** Long enough for a daemon to restart. */
const silenceMsMax = 60_000;

export function namedHosts(
  context: OperationContext,
  names: readonly string[],
): readonly HostView[] {
  const node = memberOf(context);
  if (names.length === 0 || names.includes('*')) return envMembers(node);
  return [...new Set(names.flatMap((list) => list.split(',')).map((name) => findHost(node, name)))];
}

export function callHost<Answer>(
  context: OperationContext,
  host: HostView,
  call: TypedCall<Answer>,
): Promise<Answer> {
  return withTimeout(context, runOn(context, host, call), 2 * responseMsMax);
}

/** Returns a host's report, or why there is none. */
export async function reportOf(
  context: OperationContext,
  host: HostView,
  id: string | undefined,
): Promise<TaskReport | string> {
  const call = callOf('task/report', { id });
  const { answers, unheard } = await askHosts(context, [host], call, responseMsMax);
  return answers[0] ?? `${host.name} ${unheard[0]?.reason}`;
}

export interface FoundTask {
  readonly host: HostView;
  readonly task: HostTask;
  /** Null if the task was read from the log. */
  readonly report: TaskReport | null;
}

/** Lists tasks, newest first. With an ID, it throws NOT_FOUND if no host has that task. */
export async function findTasks(
  context: OperationContext,
  tools: HostTools,
  { id, hosts }: { readonly id?: string; readonly hosts: readonly string[] },
): Promise<{ readonly found: readonly FoundTask[]; readonly warnings: readonly string[] }> {
  const warnings: string[] = [];
  const lists = namedHosts(context, hosts).map(async (host) => {
    const report = await reportOf(context, host, id);
    const isSilent = typeof report === 'string';
    if (isSilent) warnings.push(`${report}, so its tasks and output may be incomplete`);
    const tasks = isSilent
      ? loggedTasks(await loggedLines(context, tools, host, statusSource), report)
      : report.tasks;
    return tasks.map((task) => ({
      host,
      task: { ...task, host: host.name },
      report: isSilent ? null : report,
    }));
  });
  const all = (await Promise.all(lists)).flat().filter(({ task }) => task.id === (id ?? task.id));
  if (id !== undefined && all.length === 0) {
    for (const text of warnings) context.progress(`warning: ${text}`);
    throw new ClusterError('NOT_FOUND', { kind: 'task', name: id, list: 'trellis task ls' });
  }
  const runs = [...Map.groupBy(all, ({ task }) => task.id).values()];
  runs.sort(([a], [b]) => compareText(b?.task.startedAt ?? '', a?.task.startedAt ?? ''));
  return { found: runs.flat(), warnings: warnings.toSorted() };
}

export async function loggedLines(
  context: OperationContext,
  tools: HostTools,
  host: HostView,
  source: string,
): Promise<readonly string[]> {
  if (!isHome(memberOf(context))) return [];
  const query = { series: 'system', hosts: [host.id], source, sinceMs: 0, limit: 10_000 } as const;
  return (await tools.plugin(logsKey).search(query, context)).lines.map(({ text }) => text);
}

function loggedTasks(lines: readonly string[], reason: string): readonly HostTask[] {
  const latest = new Map(lines.flatMap(parseStatus).map((task) => [task.id, task]));
  return [...latest.values()].map((task) =>
    task.state === 'running' ? { ...task, state: 'unknown', reason } : task,
  );
}

function parseStatus(line: string): readonly HostTask[] {
  // The log reports dropped lines in plain text.
  const task = jsonOrNull(line) as HostTask | null;
  const texts = [task?.id, task?.state, task?.command, task?.by, task?.startedAt];
  return task !== null && texts.every((one) => typeof one === 'string') ? [task] : [];
}

export async function sendOutput(context: OperationContext, message: TaskOutput): Promise<void> {
  await context.io?.send(message);
}

/** Streams a task's output to the caller, and returns its last known state. With `follow`, it waits for the end. */
export async function streamOutput(
  context: OperationContext,
  host: HostView,
  known: HostTask,
  follow: boolean,
): Promise<HostTask> {
  const { clock, signal } = context;
  let [offset, heardMs] = [0, clock.monotonicMs()];
  for (;;) {
    const call = callOf('task/read', { id: known.id, offset, follow });
    const chunk = await callHost(context, host, call).catch(asClusterError);
    signal.throwIfAborted();
    if (chunk instanceof ClusterError) {
      if (!follow || clock.monotonicMs() - heardMs > silenceMsMax)
        return { ...known, state: 'unknown', reason: chunk.message };
      await context.timers.pause(1_000);
      continue;
    }
    const { lines, task } = chunk;
    if (lines.length > 0) await sendOutput(context, { host: host.name, lines });
    else if (!follow || task.state !== 'running') return { ...task, host: host.name };
    [offset, heardMs] = [chunk.offset, clock.monotonicMs()];
  }
}
