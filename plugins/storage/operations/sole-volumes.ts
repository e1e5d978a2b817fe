/** Finds the data in the volumes that images declare. Trellis does not replicate those volumes. */
import type { HostView } from '../../../crdt/model.ts';
import type { CopySurvey, SoleCopy } from '../../../daemon/operations/data/copy-survey.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

export async function soleImageVolumes(
  host: HostView,
  survey: CopySurvey,
): Promise<readonly SoleCopy[]> {
  const { value, ageMs } = await survey.own(instancesTopic);
  return (value?.volumes ?? [])
    .filter(({ hasData }) => hasData !== false)
    .map(({ name, instance, path, hasData }) => ({
      what: `the volume ${path} of ${instance}`,
      details: hasData ? 'the container has written to it' : 'it has not been examined yet',
      todo:
        ageMs === null
          ? `move the data into a storage, or stop the service and run \`trellis volume rm ${name} --host ${host.name}\``
          : `bring ${host.name} back online`,
    }));
}
