/** Commands that place the same services elsewhere: what they would do can be looked at first, and is done as it was shown. */
import { z } from 'zod';
import { summaryOf } from '../../plan/plan-words.ts';
import { envParam, seenPlanParam } from '../define.ts';
import type { PlanAnswer } from '../edit-answers.ts';
import type { OperationContext } from '../operation.ts';
import { commit, refuseOtherPlan } from './planning.ts';
import type { Proposal } from './planning.ts';

export const otherPlanParams = {
  ...envParam,
  dryRun: z.boolean().default(false),
  seenPlan: seenPlanParam,
};

/** Fails with STALE when another plan was shown. */
export async function commitSeen(
  context: OperationContext,
  proposal: Proposal,
  { dryRun, seenPlan }: { readonly dryRun: boolean; readonly seenPlan?: string | undefined },
): Promise<PlanAnswer> {
  if (dryRun) return proposal.answer;
  refuseOtherPlan(seenPlan, proposal);
  if (proposal.isNews) await commit(context, proposal);
  return proposal.answer;
}

/** The answer of a command that found no move: steps that others have left uncommitted are not its own. */
export function withoutMoves({ answer }: Proposal): PlanAnswer {
  const { isQuiet: _, ...rest } = answer;
  const unchanged = (answer.unchanged ?? 0) + (answer.services?.length ?? 0);
  return {
    ...rest,
    steps: [],
    services: [],
    unchanged,
    interrupts: [],
    summary: summaryOf([], []),
  };
}
