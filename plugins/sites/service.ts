/** What the sites plugin offers to the secrets plugin. */
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { needsOf } from './certificates/status.ts';
import { isOrdered } from './schema/certificate-id.ts';

export { parseHookVariables } from './certificates/hook-variables.ts';

/** Returns the load balancers that order certificates, and may therefore run the DNS hook. */
export const orderingBalancers = memoized(
  (inputs: PlanInputs): ReadonlySet<HostId> =>
    new Set([...needsOf(inputs).values()].flatMap(({ id, hosts }) => (isOrdered(id) ? hosts : []))),
);
