/** Describes the changes to repositories in a plan. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { explainObjects } from '../../daemon/plan/explain/named-objects.ts';

export default definePlanHooks({
  explain: (before, after) =>
    explainObjects('repository', before?.repositories, after.repositories, {
      added: ({ url }) => url,
      removed: 'its backups are kept',
    }),
});
