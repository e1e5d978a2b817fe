/** Describes the changes to channels in a plan. */
import { explainObjects } from '../../daemon/sdk/plan.ts';
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';

export default definePlanHooks({
  explain: (before, after) =>
    explainObjects('channel', before?.channels, after.channels, { added: ({ type }) => type }),
});
