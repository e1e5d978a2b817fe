/** Builds the confirmation prompt for `trellis site add` from a dry run. */
import { callOperation } from '../../../daemon/sdk/cli.ts';
import { sitePlanLines } from './views.ts';
import type { Run, ToConfirm } from '../../../daemon/sdk/commands.ts';

export async function previewSiteAdd(run: Run): Promise<ToConfirm> {
  const answer = await callOperation<'site/add'>(run, { ...run.params, dryRun: true });
  return { lines: answer.changed === 0 ? [] : sitePlanLines(answer), plan: answer.planned?.id };
}
