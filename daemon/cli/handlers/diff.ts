/** Implements `trellis diff -f FILE`, which exits with code 1 if there are differences. */
import { desiredInput } from '../desired-input.ts';
import { callWithFile } from '../file-call.ts';
import { plainText } from '../plain-text.ts';
import { show } from '../show.ts';
import type { Run } from '../spec.ts';

export async function run(run: Run): Promise<number> {
  const input = await desiredInput(run, { isNeeded: true });
  const { params, notes } = input;
  for (const note of notes) run.terminal.note(`note: ${plainText(note)}`);
  // Leave out the options that choose the initial role and host. They affect only where things first run, so they are
  // not part of the diff.
  const { firstRole: _role, beginOn: _host, ...file } = params;
  const data = (await callWithFile(run, input, 'desired/diff', file)) as {
    changes: readonly unknown[];
  };
  await show({ ...run, command: { ...run.command, view: 'diff' } }, data);
  return data.changes.length > 0 ? 1 : 0;
}
