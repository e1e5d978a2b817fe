/**
 * Implements `trellis invite`, which prints the join command. With `--wait`, it then waits until the invited hosts are
 * ready.
 */
import { progressHooks, callOperation, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { invitation } from '../../commands/views/cluster.ts';

export async function run(run: Run): Promise<void> {
  const { wait, ...params } = run.params;
  const made = await callOperation<'invite/create'>(run, params);
  printAnswer(run, made, invitation);
  if (wait !== true) return;
  const { terminal } = run;
  terminal.setInterruptMessage('the invitation is still valid; check it with `trellis invite ls`');
  terminal.note(terminal.style.dim('waiting for the host to join'));
  // Print nothing more to stdout, because scripts expect exactly one result and the invitation has already been
  // printed.
  await run.client.call('invite/watch', { id: made.id }, progressHooks(run));
}
