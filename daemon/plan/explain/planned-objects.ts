/**
 * Describes the objects that a plan changes without affecting any instance, and the related warnings. All functions in
 * this module are pure.
 */
import type { PlanInputs } from '../../../crdt/plan.ts';
import { fileWarnings, plannedFiles, unreadableIn } from '../files/planned-files.ts';
import type { PlannedService } from './planned-services.ts';
import { planHooks } from '../../../plugins/generated/plan.ts';
import type { PluginSettings } from '../../../crdt/plugin-schema.ts';

/** Lists the changed values, files and plugin objects. `before` is null if nothing was ever committed. */
export function plannedObjects(
  before: PlanInputs | null,
  after: PlanInputs,
  settings: PluginSettings = {},
): readonly PlannedService[] {
  return [
    ...plannedFiles(before, after),
    ...planHooks.flatMap((hooks) => hooks.explain?.(before, after, settings) ?? []),
  ];
}

export function objectWarnings(
  after: PlanInputs,
  before: PlanInputs | null,
  settings: PluginSettings = {},
): readonly string[] {
  const known = new Set(before?.services.flatMap(unreadableIn));
  return [
    ...fileWarnings(after),
    ...after.services.flatMap(unreadableIn).filter((one) => !known.has(one)),
    ...planHooks.flatMap((hooks) => hooks.warnings?.(before, after, settings) ?? []),
  ];
}
