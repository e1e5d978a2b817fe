/** Reports services that cannot move with their storage, because they have written to a volume outside it. */
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import { envMembers, type NodeApi } from '../../../daemon/sdk/cluster.ts';
import { tiesToHost } from '../../../daemon/sdk/storage.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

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
