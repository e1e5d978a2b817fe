/** Implements `trellis task run`. */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { TaskRunAnswer } from '../answers.ts';
import { hasSucceeded } from '../format.ts';
import { callWithOutput } from './log.ts';
import { runResult } from './views.ts';
import { askForConfirmation } from '../../../daemon/commands/confirm.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

const scriptBytesMax = 64 << 10;

export async function run(run: Run): Promise<number> {
  const { file, ...params } = run.params as Record<string, unknown>;
  if (typeof file === 'string') params['text'] = await readScript(run, file);
  if (!run.options.isConfirmed && params['dryRun'] !== true) {
    const preview = await callOperation<'task/run'>(run, { ...params, dryRun: true });
    if (preview.needsConfirmation) await askForConfirmation(run, preview.plan);
    params['seenPlan'] = preview.planId;
  }
  run.terminal.setInterruptMessage(
    'tasks that have started keep running; list them with `trellis task ls`',
  );
  const answer = await callWithOutput<TaskRunAnswer>(run, params);
  printAnswer(run, answer, runResult);
  const hasWaited = params['wait'] === true || params['serial'] === true;
  return answer.tasks.every((task) => (hasWaited ? hasSucceeded(task) : task.startedAt !== null))
    ? 0
    : 1;
}

async function readScript({ terminal }: Run, file: string): Promise<string> {
  const refuse = (why: string): never => {
    throw new ClusterError('INVALID', { reason: `cannot use the script ${file}: ${why}` });
  };
  const reading =
    file === '-' ? terminal.readInput() : buffer(createReadStream(file, { end: scriptBytesMax }));
  const bytes = await reading.catch((error: unknown) => refuse(reasonOf(error)));
  if (bytes.length === 0) refuse('it is empty');
  if (bytes.length > scriptBytesMax) refuse('it is larger than 64 KiB');
  if (!isUtf8(bytes) || bytes.includes(0)) refuse('it is not UTF-8 text; save it as UTF-8');
  return bytes.toString();
}
