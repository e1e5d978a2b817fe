/** Adds the plugins' fields to the desired state of a host. */
import type { DesiredView } from '../../plugins/api.ts';
import { planHookOwners, planHooks } from '../../plugins/generated/plan.ts';
import { directCalls, type PluginCalls } from '../base/plugin-calls.ts';
import type { Listener, RenderContext } from './plan-hooks.ts';

/**
 * A plugin whose `render` fails is listed in `unrendered`. Its reconcile then waits, because it would take missing
 * fields for an order to remove what it has set up.
 */
export function renderPlugins(
  given: Omit<RenderContext, 'listeners'>,
  calls: PluginCalls = directCalls,
): DesiredView {
  const declared = planHooks.flatMap((hooks, index) => {
    const ports = (): readonly Listener[] | undefined =>
      hooks.ports?.(given.committed.inputs, given.document);
    return hooks.ports ? calls.call(planHookOwners[index]!, 'listing its ports', ports) : [];
  });
  let view = given.view;
  for (const [index, hooks] of planHooks.entries()) {
    if (hooks.render === undefined) continue;
    const plugin = planHookOwners[index]!;
    let lacksPorts = false;
    const context: RenderContext = {
      ...given,
      // Only the plugins that read an incomplete list have to wait.
      get listeners(): readonly Listener[] {
        lacksPorts = declared.some(({ hasFailed }) => hasFailed);
        return declared.flatMap(({ value }) => value ?? []);
      },
    };
    const render = (): Partial<DesiredView> | undefined => hooks.render?.(context);
    const { value, hasFailed } = calls.call(plugin, 'computing its desired state', render);
    view = { ...view, ...value };
    if (hasFailed || lacksPorts)
      view = { ...view, unrendered: [...(view.unrendered ?? []), plugin] };
  }
  return view;
}
