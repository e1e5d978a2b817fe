/** Implements `trellis task log`. */
import { plainText, show } from '../../../daemon/sdk/cli.ts';
import type { Run } from '../../../daemon/sdk/commands.ts';
import type { TaskList } from '../answers.ts';
import { callWithOutput } from './output.ts';

export async function run(run: Run): Promise<number> {
  const answer = await callWithOutput<TaskList>(run, run.params);
  if (run.options.isJson) show(run, answer);
  else for (const text of answer.warnings) run.terminal.note(`warning: ${plainText(text)}`);
  return 0;
}
