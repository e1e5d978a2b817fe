/** For `daemon.ts` and the files that only it imports. These call the hooks of all plugins, so `hooks.ts` cannot use them. */

/** Declares a plugin's operations, and its part on each host. */
export { definePlugin } from '../process/plugin.ts';
/** What the part on each host gets. */
export type { HostContext } from '../process/plugin.ts';
/** Returns the writes that remove an object, or throws if others depend on it. */
export { removalPuts } from '../operations/desired/remove-objects.ts';
/** Takes a snapshot of the environment's health. */
export { situationOf } from '../health/situation.ts';
/** Lists the findings in that snapshot, most urgent first. */
export { findingsIn } from '../health/findings/findings.ts';
/** The order of findings. */
export { findingRanks } from '../health/findings/draft.ts';
/** Applies a desired-state file, as `trellis apply` does. */
export { applyDesiredState } from '../operations/desired/run-apply.ts';
