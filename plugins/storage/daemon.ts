/** Runs storage replication on each host, and snapshots storage before its containers are updated. */
import { memoized } from '../../crdt/memoized.ts';
import type { Service } from '../../crdt/objects.ts';
import type { PlannedImages } from './host/btrfs/images.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { dockerKey } from '../docker/plugin.ts';
import { storagePlugin } from './host/plugin.ts';
import { storageKey } from './host/running-storage.ts';
import { storagePorts } from './operations/connect.ts';
import { storageOperations } from './operations/storage.ts';
import { servicesAffecting, updateLabel } from '../../daemon/plan/rollout/migrations.ts';
import { rolloutOf } from '../../daemon/plan/rollout/rollout-records.ts';
import { revisionOf } from '../../daemon/plan/rollout/revisions.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { lastApplied, openDeployment } from '../../daemon/operations/deployments/deployments.ts';
import { withReconcile } from '../../daemon/process/reconcile/reconciler.ts';
import { imageOf } from '../../crdt/stored-images.ts';

const sha256 = (bytes: Uint8Array): Uint8Array => systemCrypto.sha256(bytes);
const withoutRestarts = memoized(({ runAsked: _run, ...service }: Service): Service => ({
  ...service,
  restarts: 0,
}));

function plannedImages(node: NodeApi, storage: string): PlannedImages {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return { images: new Map(), label: '' };
  const services = servicesAffecting(storage, inputs);
  const latest = Math.max(0, ...services.map((one) => rolloutOf(one, inputs)?.number ?? 0));
  const deployment = lastApplied(node, storage);
  const open = openDeployment(node, storage);
  const revisions = services.map((one) => revisionOf(withoutRestarts(one), null, sha256));
  return {
    images: new Map([
      ...services.map(
        (one) => [one.name, imageOf(one, inputs.images)?.imageId ?? one.image] as const,
      ),
      // A new command, variable or job can migrate the data of a project too.
      ...(deployment === undefined ? [] : [['(all)', revisions.join()] as const]),
    ]),
    earlierSnapshot: deployment?.earlierSnapshot ?? '',
    isRollback: open !== undefined && (open.trigger === 'rollback' || open.result !== null),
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
              ?.beforeUpdate(view, (storage) => plannedImages(node, storage));
          return await running.reconcile(view, signal);
        }),
    };
  },
});
