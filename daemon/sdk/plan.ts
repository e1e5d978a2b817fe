/** For `plan.ts`, which must be pure. */

/** Declares a plugin's part of plans and of each host's desired state. */
export { definePlanHooks } from '../plan/plan-hooks.ts';
/** What `render` gets. */
export type { RenderContext } from '../plan/plan-hooks.ts';
/** Describes which of a plugin's objects a plan changes. */
export { explainObjects } from '../plan/explain/named-objects.ts';
