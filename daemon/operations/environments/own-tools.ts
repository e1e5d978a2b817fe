/** Keeps a call for another environment away from the plugins, guard and logs of this host, which serve only its own. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { NodeApi } from '../../node-api.ts';
import type { HostTools } from '../tools.ts';
import { assertHome } from '../../member/self.ts';

/** The node of the running operation, which the bus sets. */
export const nodeOfCall = new AsyncLocalStorage<NodeApi | null>();

export function ownEnvTools(tools: HostTools): HostTools {
  const own = (): HostTools => {
    const node = nodeOfCall.getStore();
    if (node != null) assertHome(node);
    return tools;
  };
  return {
    ...tools,
    plugin: (key) => own().plugin(key),
    load: () => own().load(),
    guardSocket: () => own().guardSocket(),
    auditLines: (max) => own().auditLines(max),
    unauthenticatedLines: (max) => own().unauthenticatedLines(max),
  };
}
