/** What scaling and renting have in common: when they apply, and the plan that they start from. */
import { memoized } from '../../crdt/memoized.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { Service, Role, Provider } from '../../crdt/objects.ts';
import type { EnvView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const scaledServices = memoized(({ services }: PlanInputs): readonly Service[] =>
  services.filter(
    ({ scale, isEnabled, isExclusive, follows, count }) =>
      scale && isEnabled && !isExclusive && follows === undefined && count.perRole,
  ),
);

export type ProviderRole = Role & { readonly provider: Provider };

export function providerRoles(node: NodeApi): readonly ProviderRole[] {
  return (node.committedPlan()?.inputs.roles ?? []).filter(
    (role): role is ProviderRole => role.provider !== undefined,
  );
}

/** Returns why nothing may change automatically, or ''. */
export function pauseReason({ isFrozen, autoApply }: EnvView): string {
  if (isFrozen) return 'the environment is frozen';
  return autoApply === 'off' ? 'auto-apply is off' : '';
}

/** Returns the current hosts with the active plan's configuration, leaving out changes that have only been saved. */
export function activeInputs(node: NodeApi): PlanInputs {
  return node.planInputs({ view: node.envView(), without: null, keepsConfiguration: true });
}
