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
/** Writes a desired state with the checks, plan and deployment record of `trellis apply`. */
export { deploy } from '../operations/desired/run-apply.ts';
/** Validates changed objects for `deploy`. */
export { editOfObjects } from '../operations/desired/compare-file.ts';
/** Completes new objects with their default values. */
export { withDefaults } from '../../crdt/file/desired-file.ts';
