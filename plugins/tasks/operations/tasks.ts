/** The operations behind the `task` commands. */
import { reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { sessionOf, type Operation } from '../../../daemon/operations/operation.ts';
import type { HostTask } from '../answers.ts';
import commands from '../commands.ts';
import { runnerKey } from '../runner.ts';
import {
  callHost,
  findTasks,
  loggedLines,
  sendOutput,
  streamOutput,
  type FoundTask,
} from './hosts.ts';
import { assertOverride, runTask } from './run.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle } from '../../../daemon/operations/handle.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { reportBypass } from '../../../daemon/operations/planning/approval.ts';

const privilege = (): string => 'run commands as root on hosts';

export function taskOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['task run'], {
      privilege,
      run: (context, given) => runTask(context, tools, given),
    }),
    handle(commands['task ls'], async (context, given) => {
      const { found, warnings } = await findTasks(context, tools, given);
      return { tasks: found.slice(0, given.max).map(({ task }) => task), warnings };
    }),
    handle(commands['task log'], async (context, given) => {
      const { found, warnings } = await findTasks(context, tools, given);
      const read = async ({ host, task: known, report }: FoundTask): Promise<HostTask> => {
        const task = report ? await streamOutput(context, host, known, given.follow) : known;
        const lines = report ? [] : await loggedLines(context, tools, host, `task/${task.id}`);
        await sendOutput(context, { host: host.name, lines, task });
        return task;
      };
      if (given.follow) return { tasks: await Promise.all(found.map(read)), warnings };
      const tasks: HostTask[] = [];
      for (const one of found) tasks.push(await read(one));
      return { tasks, warnings };
    }),
    handle(commands['task stop'], async (context, given) => {
      const { found, warnings } = await findTasks(context, tools, given);
      const tasks = found.map(async ({ host, task }): Promise<HostTask> => {
        if (task.state !== 'running') return task;
        const call = callOf('task/kill', { id: task.id });
        const result = await callHost(context, host, call).catch(reasonOf);
        return typeof result === 'string' ? { ...task, state: 'unknown', reason: result } : result;
      });
      return { tasks: await Promise.all(tasks), warnings };
    }),
    ...localOperations(tools),
  ];
}

function localOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['task start'], {
      privilege,
      run: (context, { id, cmd, text, timeoutMs, deadlineMs, override }) => {
        assertOverride(context, override);
        if (context.clock.wallMs() > deadlineMs)
          refuse('the request reached the host too late', 'try again');
        const { operator } = sessionOf(context, 'task run');
        reportBypass(context, `ran task ${id}`);
        return tools.plugin(runnerKey).start({ cmd, text, timeoutMs }, operator, id);
      },
    }),
    handle(commands['task report'], ({ clock }, { id }) => {
      const runner = tools.plugin(runnerKey);
      const tasks = runner.list(id);
      const more = id !== undefined && tasks.length > 0 && { command: runner.get(id).command() };
      return { tasks, nowMs: clock.wallMs(), ...more };
    }),
    handle(commands['task read'], (_, { id, offset, follow }) =>
      tools.plugin(runnerKey).read(id, offset, follow ? 10_000 : 0),
    ),
    handle(commands['task kill'], (_, { id }) => tools.plugin(runnerKey).stop(id)),
  ];
}
