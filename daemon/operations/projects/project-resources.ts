/** Lists what the Compose projects of an environment have that Docker would share between projects by name or path. */
import { posix } from 'node:path';
import { hostSpecificPaths } from '../../../crdt/compose/pinning.ts';
import { projectsDir } from '../../../crdt/compose/project-name.ts';
import { bridgeNamesOf } from '../../../crdt/containers/bridge-names.ts';
import { parseStoragePart } from '../../../crdt/containers/mount-text.ts';
import {
  namesIn,
  originOf,
  originPointer,
  volumeNamesPointer,
} from '../../../crdt/file/project-origin.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ProjectResources } from '../../answers/project.ts';

export function projectResources(node: NodeApi): readonly ProjectResources[] {
  return [...node.envView().storage.values()]
    .filter(({ name, path }) => path === `${projectsDir}/${name}`)
    .map((storage) => resourcesOf(node, storage));
}

function resourcesOf(node: NodeApi, { id, name, placement }: Storage): ProjectResources {
  const reader = node.reader(envDoc(node));
  const { services } = projectOf(node.envView(), name);
  const mounts = services.flatMap((service) => Object.values(service.mounts ?? {}));
  const parts = mounts.map((text) => parseStoragePart(text)?.part.split('/') ?? []);
  const named = namesIn(reader.leaf(id, volumeNamesPointer)).map((text) => text.split(' '));
  const keys = new Set(parts.flatMap(([kind, key = '']) => (kind === 'volumes' ? key : [])));
  const origin = originOf(reader.leaf(id, originPointer));
  const directory = origin?.host === node.self.host ? origin.directory : null;
  const copied = parts.flatMap(([kind, ...path]) =>
    kind === 'files' && directory !== null
      ? posix.join(directory, ...path.map((one) => (one === '@up' ? '..' : one)))
      : [],
  );
  const networks = services.flatMap((service) => Object.entries(service.networks ?? {}));
  return {
    project: name,
    directory,
    volumes: [...keys].map((key) => ({
      key,
      name: named.find(([one]) => one === key)?.[1] ?? null,
    })),
    copied: [...new Set(copied)],
    pinnedTo: placement.policy === 'pinned' ? (placement.hosts?.[0] ?? null) : null,
    hostPaths: [...new Set(services.flatMap(hostSpecificPaths))],
    networks: [
      ...new Set(networks.map(([one]) => one).filter((one) => one.startsWith(`${name}.`))),
    ],
    // The first alias is the service's name, which projects may have in common.
    aliases: [...new Set(networks.flatMap(([, aliases]) => aliases.slice(1)))],
    ...bridgeNamesOf(services),
  };
}
