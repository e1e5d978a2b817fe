/**
 * Implements `trellis plan [-f FILE]`. Without `-f`, it plans the current desired state, even in a directory that has a
 * Compose file.
 */
import { composeDirectory, desiredInput } from '../desired-input.ts';
import { previewFile, printNotes } from '../file-call.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const input = await desiredInput(run, { isNeeded: false });
  const directory = run.params['file'] === undefined ? composeDirectory() : null;
  if (directory !== null)
    run.terminal.note(
      `note: this plan is for the current desired state; run \`trellis plan -f ${directory}\` to see what the local Compose file would change`,
    );
  printNotes(run, input.notes);
  await previewFile(run, input, input.params);
}
