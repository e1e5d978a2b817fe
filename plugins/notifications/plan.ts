/** Describes the changes to channels in a plan. */
import { definePlanHooks, explainObjects } from '../../daemon/sdk/plan.ts';

export default definePlanHooks({
  explain: (before, after) =>
    explainObjects('channel', before?.channels, after.channels, { added: ({ type }) => type }),
});
