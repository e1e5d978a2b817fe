import { definePlugin, type HostContext } from '../../daemon/process/plugin.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { capacityTopic } from './fact.ts';
import type { CapacityAgent } from './agent.ts';
import { scaledServices, providerRoles } from './automation.ts';
import { capacityOperations, contextKey } from './operations.ts';
import { moveOperations } from './moves.ts';
import { unlessBug } from '../../daemon/base/system-calls.ts';

const stepMs = 5_000;

function runAgent(context: HostContext): void {
  const { node } = context.member;
  let agent: CapacityAgent | null = null;
  const step = async (): Promise<unknown> => {
    const inputs = node.committedPlan()?.inputs;
    if (inputs === undefined || scaledServices(inputs).length + providerRoles(node).length === 0)
      return (agent = null);
    agent ??= new (await import('./agent.ts')).CapacityAgent(context);
    return await agent.step();
  };
  const warn = (error: unknown) =>
    context.log.warn('capacity.step-failed', { error: String(error) });
  context.timers.loop(stepMs, () => step().catch(unlessBug(warn)));
}

export default definePlugin({
  operations: (tools) => [...capacityOperations(tools), ...moveOperations],
  host: (context) => ({
    plugin: backgroundPlugin(capacityTopic),
    services: { [contextKey]: context },
    ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
    background: { start: () => runAgent(context) },
  }),
});
