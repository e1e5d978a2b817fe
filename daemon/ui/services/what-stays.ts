/** Describes what is deleted and what is kept when a service or project is removed. */
import type { Service } from '../../../crdt/objects.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { VolumeRow } from '../../operations/images/image-answers.ts';
import type { StorageRow } from '../../operations/storage/storage-answers.ts';
import { projectOf } from './list-order.ts';

const volumesNamedMax = 5;

interface Removed {
  readonly name: string;
  readonly source: string;
  readonly spec: Pick<Service, 'follows'>;
}

export function whatStays(
  { name, source, spec: { follows } }: Removed,
  storage: readonly Pick<StorageRow, 'name' | 'path'>[],
  volumes: readonly Pick<VolumeRow, 'name' | 'host' | 'service'>[],
): readonly string[] {
  const path = storage.find((row) => row.name === follows)?.path;
  const kept = volumesKept(volumes, [name]);
  const file = projectOf({ source });
  return [
    `All instances of ${name} stop, and its settings go.`,
    ...(path === undefined ? [] : [`Its data stays: storage ${follows} keeps ${path}.`]),
    ...kept,
    ...(path === undefined && kept.length === 0 ? ['It has no data that is kept.'] : []),
    ...(file === '' ? [] : [`${file} still has it, and brings it back when it is applied again.`]),
  ];
}

/** `gone` lists the objects that will be removed, such as 'service shop-web' and 'storage shop'. */
export function whatStaysOfProject(
  source: string,
  gone: readonly string[],
  storage: readonly Pick<StorageRow, 'name' | 'path' | 'active'>[],
  volumes: readonly Pick<VolumeRow, 'name' | 'host' | 'service'>[],
): readonly string[] {
  const services = gone.flatMap((one) => /^service (.+)$/.exec(one)?.[1] ?? []);
  const files = storage
    .filter(({ name }) => gone.includes(`storage ${name}`))
    .map(
      ({ path, active }) => `Its files stay in ${path}${active === null ? '' : ` on ${active}`}.`,
    );
  const kept = [...files, ...volumesKept(volumes, services)];
  return [
    `These go: ${gone.join(', ')}.`,
    ...(kept.length === 0 ? ['It has no data that is kept.'] : kept),
    `When ${source} is applied again, it comes back${files.length === 0 ? '' : ' and goes on with its files'}.`,
  ];
}

function volumesKept(
  volumes: readonly Pick<VolumeRow, 'name' | 'host' | 'service'>[],
  services: readonly string[],
): readonly string[] {
  const own = volumes.filter(({ service }) => services.includes(service));
  if (own.length === 0) return [];
  const named = own.map((volume) => `${volume.name} on ${volume.host}`);
  return [
    `Its data stays in ${firstOf(named, volumesNamedMax)}; \`trellis volume rm\` deletes it.`,
  ];
}
