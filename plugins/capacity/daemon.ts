import { definePlugin, type HostContext } from '../../daemon/plugin.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';
import { capacityTopic } from './fact.ts';
import type { CapacityAgent } from './agent.ts';
import { every } from '../../daemon/every.ts';
import { scaledServices, providerRoles } from './automation.ts';
import { capacityOperations, contextKey } from './operations.ts';
import { moveOperations } from './moves.ts';

const stepMs = 5_000;

function runAgent(context: HostContext): () => void {
  const {
    clock,
    log,
    member: { node },
  } = context;
  let agent: CapacityAgent | null = null;
  let running: Promise<void> | null = null;
  const step = async (): Promise<void> => {
    agent ??= new (await import('./agent.ts')).CapacityAgent(context);
    await agent.step();
  };
  return every(clock, stepMs, () => {
    const inputs = node.committedPlan()?.inputs;
    if (inputs === undefined || scaledServices(inputs).length + providerRoles(node).length === 0)
      agent = null;
    else
      running ??= step()
        .catch((error: unknown) => log.warn('capacity.step-failed', { error: String(error) }))
        .finally(() => (running = null));
  });
}

export default definePlugin({
  operations: (tools) => [...capacityOperations(tools), ...moveOperations],
  host: (context) => {
    let stop: (() => void) | undefined;
    return {
      plugin: backgroundPlugin(capacityTopic),
      services: { [contextKey]: context },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      background: { start: () => (stop = runAgent(context)), stop: () => stop?.() },
    };
  },
});
