/** The plan of `trellis site add`, before anybody agrees to it. */
import type { SiteAddAnswer } from '../operations/sites/site-answers.ts';
import { progressHooks } from './show.ts';
import type { Run, ToConfirm } from './spec.ts';

export async function whatSiteAddDoes(run: Run): Promise<ToConfirm> {
  const params = { ...run.params, dryRun: true };
  const answer = (await run.client.call('site/add', params, progressHooks(run))) as SiteAddAnswer;
  return { lines: answer.changed === 0 ? [] : sitePlanLines(answer), plan: answer.planned?.id };
}

export function sitePlanLines({
  headline,
  parts: steps,
  warnings = [],
}: SiteAddAnswer): readonly string[] {
  const explained = steps.filter(({ why }) => why !== '');
  const whoWidth = Math.max(0, ...steps.map(({ who }) => who.length));
  const whatWidth = Math.min(30, Math.max(0, ...explained.map(({ what }) => what.length)));
  return [
    headline,
    ...steps.map(({ who, what, why }) =>
      `  ${who.padEnd(whoWidth)}   ${what.padEnd(whatWidth)}   ${why}`.trimEnd(),
    ),
    ...warnings.map((warning) => `warning: ${warning}`),
  ];
}
