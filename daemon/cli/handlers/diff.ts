/** Implements `trellis diff -f FILE`, which exits with code 1 if there are differences. */
import { desiredInput } from '../desired-input.ts';
import { callWithFile, printNotes } from '../file-call.ts';
import { printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const input = await desiredInput(run, { isNeeded: true });
  printNotes(run, input.notes);
  if (input.images?.builds.some(({ isFallback }) => !isFallback))
    printNotes(run, ['build contexts are not compared; `trellis apply` builds them again']);
  // Leave out the options that choose the initial role and host. They affect only where things first run, so they are
  // not part of the diff.
  const {
    firstRole: _role,
    beginOn: _host,
    beginAmong: _hosts,
    empty: _empty,
    ...file
  } = input.params;
  const data = await callWithFile<'desired/diff'>(run, { ...input, report: undefined }, file);
  printAnswer({ ...run, params: { ...run.params, isCompose: input.project !== undefined } }, data);
  return data.changes.length > 0 || data.secrets !== undefined ? 1 : 0;
}
