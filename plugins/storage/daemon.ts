/** Runs storage replication on each host, and snapshots storage before its containers are updated. */
import { leaseNameOf } from '../../daemon/plan/leases/leases.ts';
import { servicesAffecting, updateLabel } from '../../daemon/plan/rollout/migrations.ts';
import { imageOf, rolloutOf } from '../../daemon/plan/rollout/rollout-records.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { PlannedImages } from './host/btrfs/images.ts';
import { definePlugin } from '../../daemon/plugin.ts';
import { withReconcile } from '../../daemon/reconcile/reconciler.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import { dockerKey } from '../docker/plugin.ts';
import { storagePlugin } from './host/plugin.ts';
import { storageKey } from './host/running-storage.ts';
import { copySetPorts, heldAgoBy, pauseBy, storagePorts } from './operations/connect.ts';
import { storageOperations } from './operations/storage.ts';
import { storageTopic } from '../../crdt/facts/storage-fact.ts';
import { askOtherHosts } from '../../daemon/operations/data/copy-survey.ts';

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
    const { member, leases } = host;
    const { node } = member;
    const leaseOf = (id: ObjectId) => leaseNameOf(node.env, { kind: 'storage', id });
    const ports = storagePorts(member, {
      reserved: [host.store.stateDir, host.runDir],
      askOthers: async () => {
        const sources = { node, askFact: host.askFact };
        const statuses = await askOtherHosts(sources, { id: node.self.host }, storageTopic);
        return statuses.flatMap(({ value }) => value ?? []);
      },
      pause: pauseBy(leases.link, node.env, host),
      heldAgoMs: heldAgoBy(leases.link, node.env, node.self.host),
      ...copySetPorts(leases.link, node, host.log),
      restart: (id) => leases.workload.restart(leaseOf(id)),
      whileStopped: (id, work) => leases.workload.whileStopped(leaseOf(id), work),
    });
    return {
      plugin: storagePlugin(ports),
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
