/** Describes what is deleted and what is kept when a service or project is removed. */
import { firstOf } from '../../../crdt/listed.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { VolumeRow } from '../../answers/image.ts';
import type { StorageRow } from '../../answers/api-types.ts';
import { projectOf } from './list-order.ts';

const volumesNamedMax = 5;

type Volumes = readonly Pick<VolumeRow, 'name' | 'host' | 'service'>[];

interface Removed {
  readonly name: string;
  readonly source: string;
  readonly spec: Pick<Service, 'follows'>;
}

export function describeServiceRemoval(
  { name, source, spec: { follows } }: Removed,
  storage: readonly Pick<StorageRow, 'name' | 'path'>[],
  volumes: Volumes,
): readonly string[] {
  const path = storage.find((row) => row.name === follows)?.path;
  const kept = volumesKept(volumes, [name]);
  const file = projectOf({ source });
  return [
    `All instances of ${name} will be stopped, and its configuration will be deleted.`,
    ...(path === undefined ? [] : [`Its data is kept in storage ${follows} at ${path}.`]),
    ...kept,
    ...(path === undefined && kept.length === 0 ? ['The service has no persistent data.'] : []),
    ...(file === ''
      ? []
      : [`${file} still defines this service. Applying that file again will recreate it.`]),
  ];
}

/**
 * Describes what is deleted and what is kept when a project is removed. `gone` lists the objects that will be removed,
 * such as 'service shop-web' and 'storage shop'.
 */
export function describeProjectRemoval(
  source: string,
  gone: readonly string[],
  storage: readonly Pick<StorageRow, 'name' | 'path' | 'active'>[],
  volumes: Volumes,
): readonly string[] {
  const services = gone.flatMap((one) => /^service (.+)$/.exec(one)?.[1] ?? []);
  const files = storage
    .filter(({ name }) => gone.includes(`storage ${name}`))
    .map(
      ({ path, active }) =>
        `Its files are kept in ${path}${active === null ? '' : ` on ${active}`}.`,
    );
  const kept = [...files, ...volumesKept(volumes, services)];
  return [
    `The following will be removed: ${gone.join(', ')}.`,
    ...(kept.length === 0 ? ['The project has no persistent data.'] : kept),
    `Applying ${source} again will recreate the project${files.length === 0 ? '' : ' with its existing files'}.`,
  ];
}

function volumesKept(volumes: Volumes, services: readonly string[]): readonly string[] {
  const own = volumes.filter(({ service }) => services.includes(service));
  if (own.length === 0) return [];
  const named = own.map((volume) => `${volume.name} on ${volume.host}`);
  return [
    `Its data is kept in ${firstOf(named, volumesNamedMax)}. Run \`trellis volume rm\` to delete it.`,
  ];
}
