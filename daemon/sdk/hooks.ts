/** For `hooks.ts`: checks, settings, and steps of the core's commands. */

/** Declares the hooks. */
export { defineHooks } from '../operations/operation-hooks.ts';
/** Looks for one kind of problem. */
export type { Check } from '../health/check.ts';
/** A problem as a check finds it. */
export type { Symptom } from '../base/problem.ts';
/** Names the objects that a problem is about. */
export { objectRefs } from '../base/problem.ts';
/** Formats such an object, as in 'storage shop'. */
export { objectKey } from '../base/problem.ts';
/** A key of `trellis env set`. */
export type { EnvSetting } from '../operations/operation-hooks.ts';
/** Splits the value of a setting into its items. */
export { settingItems } from '../operations/environments/edit-settings.ts';
/** Stores settings, and adds warnings to the answer. */
export { editSettings } from '../operations/environments/edit-settings.ts';
/** Returns why a host gets no new work, if so. */
export { withheldOn } from '../plan/withheld.ts';
