import type { PlanInputs } from '../../crdt/plan.ts';
import { planHooks } from '../../plugins/generated/plan.ts';
import type { Listener } from './plan-hooks.ts';
import type { PluginSettings } from '../../crdt/plugin-schema.ts';

export function declaredListeners(
  inputs: PlanInputs,
  settings: PluginSettings = {},
): readonly Listener[] {
  return planHooks.flatMap((hooks) => hooks.ports?.(inputs, settings) ?? []);
}
