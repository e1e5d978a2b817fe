/**
 * `trellis volume ls` and `trellis volume rm`: manage the volumes that images declare. Each host's container engine
 * keeps them even after the service is removed.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostView } from '../../../crdt/model.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import type { NodeApi } from '../../node-api.ts';
import type { VolumeRow, VolumesRemovedAnswer } from '../../answers/image.ts';
import { handle } from '../handle.ts';
import { findHost, runOn } from '../find-host.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { runtimeOf } from './image.ts';
import { containerCommands } from '../../commands/core/containers.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { callOf } from '../../commands/call.ts';
import { refuse } from '../../base/errors.ts';
import { notFound } from '../../base/only-match.ts';
import { envMembers } from '../../exclusive/members.ts';

export const volumeOperations: readonly Operation[] = [
  handle(containerCommands['volume ls'], (context, given) => {
    const node = nodeOf(context, given);
    const host = given.host === undefined ? undefined : findHost(node, given.host);
    return volumeRows(node, host);
  }),
  handle(containerCommands['volume rm'], async (context, given) => {
    const node = nodeOf(context, given);
    const host = findVolumeHost(node, given.names, given.host);
    if (host.id === node.self.host) return await removeHere(context, host, given);
    const { names, dryRun } = given;
    return await runOn(context, host, callOf('volume/rm', { names, dryRun, host: host.id }));
  }),
];

export function volumeRows(node: NodeApi, only?: HostView): VolumeRow[] {
  return envMembers(node)
    .filter((host) => only === undefined || only.id === host.id)
    .flatMap((host) =>
      (node.fact(instancesTopic, host.node)?.value.volumes ?? []).map(
        ({ name, service, instance, path, isUsed }) => ({
          name,
          host: host.name,
          service,
          instance,
          path,
          isUsed,
          isHostAlive: host.liveness !== 'dead',
        }),
      ),
    )
    .toSorted((a, b) => compareText(a.name, b.name) || compareText(a.host, b.host));
}

/**
 * Finds the single host that has all of the volumes. An instance that moved can leave volumes with the same name on
 * several hosts.
 */
function findVolumeHost(node: NodeApi, names: readonly string[], given?: string): HostView {
  if (given !== undefined) return findHost(node, given);
  const rows = volumeRows(node);
  const places = names.map((name) => {
    const hosts = rows.filter((row) => row.name === name).map(({ host }) => host);
    if (hosts.length === 0) throw notFound('volume', name);
    return hosts;
  });
  const common = places[0]?.filter((host) => places.every((hosts) => hosts.includes(host)));
  const [host, ...others] = common ?? [];
  if (host !== undefined && others.length === 0) return findHost(node, host);
  const reason = `${names.join(' and ')}: ${host === undefined ? 'these volumes are not on the same host' : `found on ${common?.join(' and ')}`}`;
  refuse(reason, 'specify the host with --host');
}

async function removeHere(
  context: OperationContext,
  host: HostView,
  { names, dryRun }: { names: readonly string[]; dryRun: boolean },
): Promise<VolumesRemovedAnswer> {
  const runtime = runtimeOf(context);
  const known = new Map((await runtime.volumes()).map((volume) => [volume.name, volume]));
  const plan = names.map((name) => {
    const volume = known.get(name);
    if (volume === undefined) throw notFound('volume', name);
    if (volume.isUsed)
      refuse(`${name} is in use by ${volume.instance} on ${host.name}`, 'remove the service first');
    const size = volume.bytes === null ? 'size unknown' : inMiB(volume.bytes, Math.ceil);
    return `permanently delete volume ${name} (${volume.path} of ${volume.instance} on ${host.name}, ${size})`;
  });
  if (dryRun) return { removed: [], plan };
  for (const name of names) await runtime.removeVolume(name);
  return { removed: names, plan };
}
