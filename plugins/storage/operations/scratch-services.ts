/**
 * Derives the services of a scratch project from the services that use a storage. A scratch service must affect nothing
 * outside its project, so it inherits only the fields that are listed here, and its networks are internal.
 */
import { clusterName } from '../../../crdt/compose/project-name.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { serviceKey } from '../../../crdt/projects/ownership.ts';

const inheritedFields = [
  'command',
  'entrypoint',
  'env',
  'user',
  'workingDir',
  'hostname',
  'carries',
  'keeps',
  'imageVolumes',
  'files',
  'secrets',
  'reload',
  'tmpfs',
  'shmSize',
  'resources',
  'ulimits',
  'sysctls',
  'capAdd',
  'capDrop',
  'noNewPrivileges',
  'readOnly',
  'health',
  'imageHealth',
  'restart',
  'init',
  'stdin',
  'tty',
  'stopSignal',
  'stopGraceMs',
] as const satisfies readonly (keyof Service)[];

/** Returns the name of each service's copy, by the service's name. Jobs are not copied. */
export function scratchNames(
  services: readonly Service[],
  project: string,
): ReadonlyMap<string, string> {
  return new Map(
    services
      .filter(({ run }) => run === undefined)
      .map(({ name, source }) => [name, clusterName(project, serviceKey(source, name))]),
  );
}

export function scratchServices(
  services: readonly Service[],
  storage: Storage,
  project: string,
): readonly ServiceSpec[] {
  const names = scratchNames(services, project);
  return services.flatMap((service): ServiceSpec | [] => {
    const name = names.get(service.name);
    if (name === undefined) return [];
    const inherited = inheritedFields.filter((field) => service[field] !== undefined);
    const waitFor = Object.entries(service.waitFor ?? {}).flatMap(([other, state]) =>
      names.has(other) ? [[names.get(other), state]] : [],
    );
    return {
      ...Object.fromEntries(inherited.map((field) => [field, service[field]])),
      name,
      role: service.role,
      image: service.image,
      source: project,
      follows: project,
      ports: service.ports.map(({ host: _published, expose: _expose, ...port }) => port),
      ...mountsOf(service, storage),
      ...networkOf(service, names, project),
      ...(waitFor.length > 0 && { waitFor: Object.fromEntries(waitFor) as Record<string, string> }),
    };
  });
}

/** Names the mounts that a service's copy does not get, because they lead to files outside the storage. */
export function omittedMounts({ hostPaths, networkVolumes }: Service): readonly string[] {
  return Object.keys({ ...hostPaths, ...networkVolumes });
}

function mountsOf({ mounts, imageVolumes }: Service, { path }: Storage): Pick<Service, 'mounts'> {
  if (mounts !== undefined) return { mounts };
  // Without `mounts`, a service expects the whole storage at the storage's own path.
  return imageVolumes === true ? {} : { mounts: { [path]: '.' } };
}

/** Puts all copies into one internal network, in which they keep the names by which they know each other. */
function networkOf(
  service: Service,
  names: ReadonlyMap<string, string>,
  project: string,
): Pick<Service, 'networkMode' | 'networks' | 'internal'> {
  const shared = names.get(/^with:(.*)$/.exec(service.networkMode ?? '')?.[1] ?? '');
  if (shared !== undefined) return { networkMode: `with:${shared}` };
  const aliases = new Set([...Object.values(service.networks ?? {}).flat(), service.name]);
  return { networks: { [`${project}.default`]: [...aliases] }, internal: true };
}
