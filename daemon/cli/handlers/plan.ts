/**
 * Implements `trellis plan [-f FILE]`. Without `-f`, it plans the current desired state, even in a directory that has a
 * Compose file.
 */
import type { ApplyNotes } from '../../operations/desired/apply-answers.ts';
import { composeDirectory, desiredInput } from '../desired-input.ts';
import { callWithFile, imageLookupsBeforeBuild, withBuilds } from '../file-call.ts';
import { plainText } from '../plain-text.ts';
import { show } from '../show.ts';
import type { Run } from '../spec.ts';

export async function run(run: Run): Promise<number> {
  const input = await desiredInput(run, { isNeeded: false });
  const { params, notes } = input;
  const directory = run.params['file'] === undefined ? composeDirectory() : null;
  if (directory !== null)
    run.terminal.note(
      `note: this plan is for the current desired state; run \`trellis plan -f ${directory}\` to see what the local Compose file would change`,
    );
  for (const note of notes) run.terminal.note(`note: ${plainText(note)}`);
  const data = await callWithFile(run, input, 'plan/show', {
    ...params,
    ...imageLookupsBeforeBuild(input),
  });
  const response = await withBuilds(input, data as Partial<ApplyNotes>);
  await show({ ...run, command: { ...run.command, view: 'plan' } }, response);
  return 0;
}
