/** Makes storage appear in `status`, `findings`, the alerts and the map. */
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import {
  dataDiskProblems,
  snapshotSpaceProblems,
  differenceProblems,
  unverifiedProblems,
} from './operations/problems.ts';
import { lostWriteProblems } from './operations/lost-writes.ts';
import { quarantineProblems } from './operations/quarantined-data.ts';
import {
  replicaProblems,
  storageProgress,
  storageReplicas,
} from './operations/replica-problems.ts';
import { mountNotes, soleStorageCopies, soleImageVolumes } from './operations/sole-copies.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import { instancesTopic } from '../../crdt/facts/instances-fact.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { tiesToHost } from '../../daemon/plan/data/volume-data.ts';
import { standbyTimeout } from './operations/standby-timeout.ts';

export default defineHooks({
  settings: { 'standby-timeout': standbyTimeout },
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
  previewLeave: mountNotes,
  backgroundWork: storageProgress,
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
