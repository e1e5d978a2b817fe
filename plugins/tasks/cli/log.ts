/** Implements `trellis task log`, and prints the output of tasks. */
import type { TaskList, TaskOutput } from '../answers.ts';
import { formatNote, formatState } from '../format.ts';
import { plainText } from '../../../daemon/commands/plain-text.ts';
import { printAnswer, callOperation, progressHooks } from '../../../daemon/cli/show.ts';
import type { Params } from '../../../daemon/commands/client.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const answer = await callWithOutput<TaskList>(run, run.params);
  if (run.options.isJson) printAnswer(run, answer);
  else for (const text of answer.warnings) run.terminal.note(`warning: ${plainText(text)}`);
  return 0;
}

/** Calls the command's operation and prints the hosts' output. With `--json`, it adds the output to the tasks instead. */
export async function callWithOutput<Answer extends Pick<TaskList, 'tasks'>>(
  run: Run,
  params: Params,
): Promise<Answer> {
  const { terminal, options } = run;
  const outputs = new Map<string, string>();
  const onData = (data: unknown): void => {
    const { host, lines, task } = data as TaskOutput;
    if (options.isJson)
      return void outputs.set(host, (outputs.get(host) ?? '') + [...lines, ''].join('\n'));
    terminal.out(plainText(lines.map((line) => `${host} | ${line}\n`).join('')));
    if (task === undefined) return;
    const parts = [host, formatState(task), formatNote(task)].filter((part) => part !== '');
    terminal.note(terminal.style.dim(plainText(parts.join(': '))));
  };
  const answer = (await callOperation(run, params, { ...progressHooks(run), onData })) as Answer;
  return {
    ...answer,
    tasks: answer.tasks.map((task) => ({ ...task, output: outputs.get(task.host) })),
  };
}
