/** Describes the changes to repositories in a plan. */
import { explainObjects } from '../../daemon/sdk/plan.ts';
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';

export default definePlanHooks({
  explain: (before, after) =>
    explainObjects('repository', before?.repositories, after.repositories, {
      added: ({ url }) => url,
      removed: 'its backups are kept',
    }),
});
