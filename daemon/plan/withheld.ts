/** Asks the plugins whether a host should get no new work for now. It keeps the work that it has. */
import type { HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { planHookOwners, planHooks } from '../../plugins/generated/plan.ts';
import type { NodeApi } from '../node-api.ts';
import { directCalls, type PluginCalls } from '../base/plugin-calls.ts';
import type { Topic } from '../../crdt/facts/topic.ts';

/** Returns the reason, which follows the host's name in messages. */
export function withheldReason(
  inputs: PlanInputs | undefined,
  host: HostView,
  fact: <Fact>(topic: Topic<Fact>) => Fact | undefined,
  calls: PluginCalls = directCalls,
): string | undefined {
  for (const [index, hooks] of planHooks.entries()) {
    if (inputs === undefined || hooks.withholds === undefined) continue;
    const task = `deciding whether ${host.name} may get new work`;
    const ask = (): string | undefined => hooks.withholds?.(inputs, host, fact);
    const reason = calls.call(planHookOwners[index]!, task, ask).value;
    if (typeof reason === 'string') return reason;
  }
  return undefined;
}

export function withheldOn(node: NodeApi, host: HostView | undefined): string | undefined {
  const inputs = node.committedPlan()?.inputs;
  return (
    host &&
    withheldReason(inputs, host, (topic) => node.fact(topic, host.node)?.value, node.pluginCalls)
  );
}
