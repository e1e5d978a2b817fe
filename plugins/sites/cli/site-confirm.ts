/** Builds the confirmation prompt for `trellis site add` from a dry run. */
import { sitePlanLines } from './views.ts';
import { callOperation } from '../../../daemon/cli/show.ts';
import type { Run, ToConfirm } from '../../../daemon/commands/spec.ts';

export async function previewSiteAdd(run: Run): Promise<ToConfirm> {
  const answer = await callOperation<'site/add'>(run, { ...run.params, dryRun: true });
  return { lines: answer.changed === 0 ? [] : sitePlanLines(answer), plan: answer.planned?.id };
}
