import { definePlugin } from '../../daemon/plugin.ts';
import { bootsKey, type Boots } from './service.ts';

const boots: Boots = {
  proofFor: () => Promise.resolve({ proof: new Uint8Array() }),
  refusalOf: () => Promise.resolve(null),
  onAccepted: () => () => undefined,
};

export default definePlugin({
  host: () => ({
    services: { [bootsKey]: boots },
    plugin: {
      name: 'reboots',
      start: () =>
        Promise.resolve({
          reconcile: () => Promise.resolve({ changes: [], failures: [] }),
          stop: () => Promise.resolve(),
          purge: () => Promise.resolve(),
        }),
    },
  }),
});
