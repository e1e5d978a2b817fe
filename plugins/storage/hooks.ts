/** Makes storage appear in `status`, `findings`, the alerts and the map. */
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import {
  dataDiskProblems,
  snapshotSpaceProblems,
  differenceProblems,
  unverifiedProblems,
} from './operations/problems.ts';
import { lostWriteProblems, unconfirmedWrites } from './operations/lost-writes.ts';
import { quarantineProblems } from './operations/quarantined-data.ts';
import {
  replicaProblems,
  storageProgress,
  storageReplicas,
} from './operations/replica-problems.ts';
import { storageRows } from './operations/storage-rows.ts';
import { mountNotes, soleStorageCopies, soleImageVolumes } from './operations/sole-copies.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import { envMembers, type NodeApi } from '../../daemon/sdk/cluster.ts';
import { tiesToHost } from '../../daemon/sdk/storage.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';

export default defineHooks({
  checks: [
    {
      code: 'no-copy',
      find: (node) => replicaProblems(storageReplicas(node)),
    },
    { code: 'lost-writes', find: lostWriteProblems },
    { code: 'no-data-disk', find: dataDiskProblems },
    {
      code: 'unreplicated-volume',
      find: unreplicatedVolumeProblems,
    },
    { code: 'replica-differed', find: differenceProblems },
    { code: 'not-verified', find: unverifiedProblems },
    { code: 'snapshots-fill-disk', find: snapshotSpaceProblems },
    { code: 'set-aside', find: quarantineProblems },
  ],
  soleCopies: async (host, survey) => [
    ...(await soleStorageCopies(host, survey)),
    ...(await soleImageVolumes(host, survey)),
  ],
  unconfirmedWrites,
  previewLeave: mountNotes,
  backgroundWork: storageProgress,
  storageOnMap: (world) =>
    storageRows(world)
      // Skip data left over from deleted storage. It belongs to no role, so the map has no place for it.
      .filter(({ id }) => id !== '')
      .map(({ name, role, driver, shared, active, hosts }) => {
        const activeOn = active ?? hosts.find(({ state }) => state === 'active')?.host ?? null;
        const others = hosts
          .filter(({ host }) => host !== activeOn)
          .map(({ host, state, hasFiles, isInSync, isAlive }) => ({
            host,
            hasFiles: state === 'replica' || hasFiles === true,
            isInSync: isInSync && isAlive,
          }));
        const kind = shared ? 'shared' : driver === 'local' ? 'local' : 'copied';
        return { name, role, kind, activeOn, others };
      }),
});

/** Reports services that cannot move with their storage, because they have written to a volume outside it. */
export function unreplicatedVolumeProblems(node: NodeApi): readonly Symptom[] {
  const view = node.envView();
  return envMembers(node).flatMap((host) =>
    (node.fact(instancesTopic, host.node)?.value.volumes ?? []).flatMap((volume) => {
      const service = view.services.get(volume.service);
      const storage = view.storage.get(service?.follows ?? '');
      if (service === undefined || storage === undefined || volume.hasData !== true) return [];
      if (!tiesToHost(service, storage, volume.path)) return [];
      const keep = `set \`imageVolumes: true\` on ${service.name} to move the data into the storage`;
      return {
        subject: `${volume.name} on ${host.name}`,
        objects: objectRefs('service', [service.name]),
        text: `${service.name} has data in ${volume.path} on ${host.name}, a volume of its image that is outside storage ${storage.name} and does not fail over with it`,
        todo: volume.isUsed
          ? keep
          : `${keep}, or delete it with \`trellis volume rm ${volume.name} --host ${host.name}\``,
      };
    }),
  );
}
