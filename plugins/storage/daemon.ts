/** Runs storage replication on each host, and snapshots storage before its containers are updated. */
import { servicesAffecting, updateLabel } from '../../daemon/sdk/storage.ts';
import { imageOf, rolloutOf } from '../../daemon/sdk/plan.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { PlannedImages } from './host/btrfs/images.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { withReconcile } from '../../daemon/sdk/member.ts';
import { dockerKey } from '../docker/plugin.ts';
import { storagePlugin } from './host/plugin.ts';
import { storageKey } from './host/running-storage.ts';
import { storagePorts } from './operations/connect.ts';
import { storageOperations } from './operations/storage.ts';

function plannedImages(storage: string, inputs: PlanInputs | undefined): PlannedImages {
  if (inputs === undefined) return { images: new Map(), label: '' };
  const services = servicesAffecting(storage, inputs);
  const latest = Math.max(0, ...services.map((one) => rolloutOf(one, inputs)?.number ?? 0));
  return {
    images: new Map(
      services.map((one) => [one.name, imageOf(one, inputs.images)?.imageId ?? one.image]),
    ),
    label: latest === 0 ? '' : updateLabel(latest),
  };
}

export default definePlugin({
  operations: storageOperations,
  host: (host) => {
    const { node } = host.member;
    return {
      plugin: storagePlugin(storagePorts(host)),
      startsBeforeDocker: true,
      ignoredFields: ['routes', 'siteNames'],
      wrap: (running, { plugin }) =>
        withReconcile(running, async (view, signal) => {
          // Removing a host from the cluster does not mean that its data should be deleted.
          if (plugin.name === storageKey && node.exclusion() !== null)
            return { changes: [], failures: [] };
          // A new image may migrate the data as soon as it starts.
          if (plugin.name === dockerKey)
            await host
              .find(storageKey)
              ?.beforeUpdate(view, (storage) =>
                plannedImages(storage, node.committedPlan()?.inputs),
              );
          return await running.reconcile(view, signal);
        }),
    };
  },
});
