/** Implements `task run` on the host that receives the command. */
import { hash } from 'node:crypto';
import { hasMeta } from '../../../crdt/files/model.ts';
import { count, listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { asClusterError, ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { HostTask, TaskCommand, TaskRunAnswer } from '../answers.ts';
import type commands from '../commands.ts';
import { formatCommand, hasSucceeded } from '../format.ts';
import { newTaskId } from '../runner.ts';
import {
  callHost,
  findTasks,
  namedHosts,
  reportOf,
  responseMsMax,
  sendOutput,
  streamOutput,
} from './hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { authorsOf } from '../../../daemon/operations/history/authors.ts';
import { isApprovalOn } from '../../../daemon/operations/planning/approval.ts';

type Given = ParamsOf<(typeof commands)['task run']>;

/** After these errors, it is certain that the host has not started the command. */
const refusals = ['BUSY', 'CALL_REFUSED', 'CONFLICT', 'DAEMON_STARTING', 'FORBIDDEN', 'INVALID'];

export async function runTask(
  context: OperationContext,
  tools: HostTools,
  given: Given,
): Promise<TaskRunAnswer> {
  const { operator } = sessionOf(context, 'task run');
  assertOverride(context, given.override);
  const sources = [given.text, given.script, given.again].filter((one) => one !== undefined);
  if (sources.length > 1) refuse('use only one of --file, --script and --again');
  if (sources.length === 0 && !given.cmd[0]) refuse('specify a command after `--`, or a script');
  if (given.again !== undefined && given.cmd.length > 0) refuse('--again takes no command');
  const script = given.script === undefined ? null : await storedScript(context, given.script);
  const earlier = given.again === undefined ? null : await earlierTask(context, tools, given.again);
  const { cmd, text, timeoutMs } = earlier?.command ?? {
    cmd: given.cmd,
    text: script?.text ?? given.text,
    timeoutMs: 600_000,
  };
  const command = { cmd, text, timeoutMs: given.timeoutMs ?? timeoutMs };
  const hosts = selectHosts(context, given, earlier?.hosts);
  const other = hosts.find(({ id }) => earlier?.hosts.every((host) => host.id !== id));
  if (other !== undefined)
    refuse(
      `${other.name} did not run task ${given.again}, so specify the command instead of --again`,
    );
  const planId = hash('sha256', JSON.stringify([command, hosts.map(({ id }) => id)])).slice(0, 32);
  if ((given.seenPlan ?? planId) !== planId)
    throw new ClusterError('CONFLICT', {
      reason: 'the script or the selected hosts have changed, so nothing was run',
      todo: 'run the command again',
    });
  const names = hosts.map(({ name }) => name);
  const plan = [
    `run as root on ${count(hosts.length, 'host')} (${listed(names, 20)}): ${formatCommand(command, 1_000)}`,
  ];
  if (script !== null)
    plan.push(`use the script ${given.script}, last changed by ${script.author}`);
  const needsConfirmation = hosts.length > 1 || (script?.author ?? operator) !== operator;
  const tasks = given.dryRun ? [] : await runOnHosts(context, hosts, command, given);
  return { tasks, plan, planId, needsConfirmation };
}

/** A task would get around approval by a second operator. */
export function assertOverride(context: OperationContext, override: boolean): void {
  const node = nodeOf(context);
  if (isApprovalOn(node) && !override) throw new ClusterError('OVERRIDE_NEEDED', { env: node.env });
}

function refuse(reason: string): never {
  throw new ClusterError('USAGE', { reason, command: 'task run' });
}

function selectHosts(
  context: OperationContext,
  { hosts, role, where = {} }: Given,
  fallback: readonly HostView[] | undefined,
): readonly HostView[] {
  if (hosts.length === 0 && role === undefined && Object.keys(where).length === 0)
    return (
      fallback ?? refuse("select hosts with --host, --role or --where; --host '*' selects all")
    );
  const selected = namedHosts(context, hosts).filter(
    ({ roles, meta }) => (role === undefined || roles.includes(role)) && hasMeta(meta, where),
  );
  if (selected.length > 0) return selected;
  throw new ClusterError('CONFLICT', {
    reason: 'no host matches the selection',
    todo: 'run `trellis host ls` to see the roles and metadata',
  });
}

async function storedScript(
  context: OperationContext,
  name: string,
): Promise<{ text: string; author: string }> {
  const node = nodeOf(context);
  const file = node.envView().configFiles.get(name);
  if (file === undefined) throw notFound('file', name);
  if (!file.content || file.variants !== undefined)
    refuse(
      `${name} cannot be run: a script must be plain text of at most 64 KiB, without a template or variants`,
    );
  const authors = await authorsOf(node, [
    { object: file.id, pointer: '/content', value: file.content },
  ]);
  return { text: file.content, author: authors.get(file.id)?.operator ?? 'an unknown operator' };
}

async function earlierTask(
  context: OperationContext,
  tools: HostTools,
  id: string,
): Promise<{ command: TaskCommand; hosts: readonly HostView[] }> {
  const { found } = await findTasks(context, tools, { id, hosts: [] });
  const reported = found.flatMap(({ report }) => report?.command ?? []);
  // One host must not be able to choose what the others run.
  const variants = new Set(reported.map(({ cmd, text }) => JSON.stringify([cmd, text])));
  if (variants.size === 1 && reported.length === found.length)
    return { command: reported[0]!, hosts: found.map(({ host }) => host) };
  throw new ClusterError('CONFLICT', {
    reason: `the hosts that ran task ${id} are not all online, or report different commands`,
    todo: 'specify the command instead of --again',
  });
}

async function runOnHosts(
  context: OperationContext,
  hosts: readonly HostView[],
  command: TaskCommand,
  { id = newTaskId(), wait, serial, override }: Given,
): Promise<readonly HostTask[]> {
  const pending = new Set<string>();
  const by = sessionOf(context, 'task run').operator;
  const notRun = (host: HostView, reason: string): HostTask => ({
    id,
    host: host.name,
    command: formatCommand(command),
    by,
    state: 'not-run',
    exitCode: null,
    startedAt: null,
    endedAt: null,
    reason,
  });
  const start = async (host: HostView): Promise<HostTask> => {
    // The deadline is on the host's own clock. It keeps a stalled host from starting the task much later.
    const report = await reportOf(context, host, id);
    if (typeof report === 'string') return notRun(host, report);
    const deadlineMs = Math.round(report.nowMs) + responseMsMax;
    const call = callOf('task/start', { id, ...command, override, deadlineMs });
    const task = await callHost(context, host, call).catch(asClusterError);
    if (!(task instanceof ClusterError)) return { ...task, host: host.name };
    return {
      ...notRun(host, task.message),
      state: refusals.includes(task.code) ? 'not-run' : 'unknown',
    };
  };
  const run = async (host: HostView): Promise<HostTask> => {
    context.signal.throwIfAborted();
    pending.add(host.name);
    let task = await start(host);
    if (wait || serial) {
      if (task.state !== 'not-run') task = await streamOutput(context, host, task, true);
      await sendOutput(context, { host: host.name, lines: [], task });
    }
    pending.delete(host.name);
    return task;
  };
  const stopProgress = context.timers.every(5_000, () =>
    context.progress(`task ${id}: waiting for ${listed([...pending], 20)}`),
  );
  try {
    if (!serial) return await Promise.all(hosts.map(run));
    const tasks: HostTask[] = [];
    for (const host of hosts) {
      const failed = tasks.find((task) => !hasSucceeded(task));
      if (failed === undefined) tasks.push(await run(host));
      else tasks.push(notRun(host, `the task did not succeed on ${failed.host}`));
    }
    return tasks;
  } finally {
    stopProgress();
  }
}
