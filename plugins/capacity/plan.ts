import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import type { PlanInputs } from '../../crdt/plan.ts';

function unusedRanges(inputs: PlanInputs | null): readonly string[] {
  return (inputs?.services ?? []).flatMap(({ name, scale, count: { perRole } }) =>
    scale === undefined && perRole !== undefined && perRole.min > 0 && perRole.max > perRole.min
      ? `${name} stays at ${perRole.min} of up to ${perRole.max} instances, because it has no \`scale\``
      : [],
  );
}

export default definePlanHooks({
  warnings: (before, after) => [
    ...new Set(unusedRanges(after)).difference(new Set(unusedRanges(before))),
  ],
});
