import type { ObjectId } from '../../crdt/ids.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { volumeDriver, type VolumeDriver } from '../storage-api.ts';
import type { BlockAgent } from './agent.ts';
import { poolOperations } from './operations/pools.ts';
import { volumeOperations } from './operations/volumes.ts';
import { volumeStorage } from './status.ts';
import { blockKey } from './operations/common.ts';

export default definePlugin({
  operations: (tools) => [...poolOperations(tools), ...volumeOperations()],
  host: (context) => {
    const { node } = context.member;
    let agent: BlockAgent | undefined;
    let loading: Promise<BlockAgent> | undefined;
    let load: () => Promise<BlockAgent> = () => Promise.reject(new Error(starting));
    const starting = 'the daemon is starting';
    const driver: VolumeDriver = {
      has: (id: ObjectId) => volumeStorage(node).some((one) => one.id === id),
      activate: async (id, epoch) => await (await load()).activate(id, epoch),
      settle: async (id, holder) => await (await load()).settle(id, holder),
      ended: () => agent?.ended(),
      problemOf: (id) => (agent ? agent.problemOf(id) : starting),
      fitness: (id) => agent?.fitness(id) ?? { isFit: false, why: starting },
    };
    return {
      services: { [volumeDriver]: driver },
      background: { faults: () => agent?.faults ?? [] },
      startsBeforeDocker: true,
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: {
        name: blockKey,
        start: async (own) => {
          load = () =>
            (loading ??= import('./agent.ts').then(
              (module) => (agent = new module.BlockAgent(context, own)),
            ));
          const isUsed = (): boolean =>
            node.envView().block !== undefined || volumeStorage(node).length > 0;
          if (isUsed()) await load();
          const unsubscribe = node.onChange(own.timers.listener(() => isUsed() && load()));
          return {
            load,
            reconcile: () => Promise.resolve({ changes: [], failures: [] }),
            stop: () => {
              unsubscribe();
              return Promise.resolve(agent?.stop());
            },
            purge: async () => {
              unsubscribe();
              await agent?.purge();
            },
          };
        },
      },
    };
  },
});
