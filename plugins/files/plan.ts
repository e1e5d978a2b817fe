/** Tells a host which plan its configuration files come from, so that `--wait` can see when it has written them. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { listWarnings } from '../../daemon/plan/files/member-lists.ts';

export default definePlanHooks({
  render: ({ view, committed }) =>
    view.hostFiles === undefined ? {} : { hostFilesPlan: committed.pointerHash },
  warnings: (before, after) =>
    listWarnings(after).filter((one) => before === null || !listWarnings(before).includes(one)),
});
