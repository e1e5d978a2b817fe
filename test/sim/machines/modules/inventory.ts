/** Reports the same hardware on every simulated machine. */
import type { Plugin, RunningPlugin } from '../../../../plugins/api.ts';
import { inventoryKey } from '../../../../plugins/inventory/inventory.ts';
import { inventoryOf } from '../../../page/facts.ts';
import { inventoryTopic, type InventoryFact } from '../../../../crdt/facts/inventory-fact.ts';

export function inventoryPlugin(): Plugin {
  const running: RunningPlugin = {
    reconcile: async () => ({ changes: [], failures: [] }),
    stop: async () => undefined,
    purge: async () => undefined,
  };
  return {
    name: inventoryKey,
    start: async (context) => {
      context.publish(inventoryTopic, { ...(inventoryOf(0) as InventoryFact), interfaces: [] });
      return running;
    },
  };
}
