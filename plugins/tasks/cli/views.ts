/** Formats the output of the `task` commands. */
import { recordTable, when } from '../../../daemon/commands/layout.ts';
import type { HostTask, TaskList, TaskRunAnswer } from '../answers.ts';
import { formatNote, formatState, hasSucceeded } from '../format.ts';
import type { Style, ViewContext } from '../../../daemon/commands/terminal.ts';

function status(task: HostTask, style: Style): string {
  const color = task.state === 'running' ? 'warn' : hasSucceeded(task) ? 'good' : 'bad';
  return style[color](formatState(task));
}

export function taskTable({ tasks, warnings }: TaskList, { style }: ViewContext): string {
  const rows = tasks.map((task) => ({
    ID: task.id,
    HOST: task.host,
    STATUS: status(task, style),
    STARTED: when(task.startedAt ?? ''),
    BY: task.by,
    COMMAND: task.command,
    '': formatNote(task),
  }));
  const table = recordTable(rows, style) || 'no tasks; start one with `trellis task run`\n';
  return table + warnings.map((text) => style.warn(`warning: ${text}`)).join('\n');
}

export function runResult({ tasks, plan }: TaskRunAnswer, { style }: ViewContext): string {
  const rows = tasks.map((task) => ({
    HOST: task.host,
    ID: task.state === 'not-run' ? '-' : task.id,
    STATUS: status(task, style),
    '': formatNote(task),
  }));
  const open = tasks.find(({ state }) => state === 'running' || state === 'unknown');
  const next =
    open === undefined ? '' : `follow the output with \`trellis task log ${open.id} -f\``;
  return (recordTable(rows, style) || plan.map((line) => `would ${line}`).join('\n')) + next;
}
