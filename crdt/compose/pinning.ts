/** Explains why a Compose service cannot be spread across hosts. Both `deploy.replicas` and `service scale` ask here. */
import type { ContainerSettings } from '../containers/container-settings.ts';
import { networkVolumesOf } from '../containers/network-volume.ts';
import { isHostSpecific } from './host-paths.ts';
import { joinedIn } from '../containers/shared-namespaces.ts';

/** The services of one project, by their cluster-wide names. */
export type ProjectServices = ReadonlyMap<string, ContainerSettings>;

/**
 * Explains why a service must run on its project's host, as a phrase such as 'shares a namespace with db'. Returns null
 * if the service can run anywhere.
 */
export function pinReason(name: string, project: ProjectServices): string | null {
  const service = project.get(name) ?? {};
  const { networks = {} } = service;
  if (service.mounts !== undefined) return 'mounts project data, which is stored on one host';
  const [joined] = namespaceOwners(service);
  if (joined !== undefined) return `shares a namespace with ${joined}`;
  if ([...project.values()].some((other) => namespaceOwners(other).includes(name)))
    return 'shares its namespaces with other services';
  const [own] = hostSpecificPaths(service);
  if (own !== undefined) return `uses ${own}, which belongs to one host`;
  const internalOnly = 'uses only `internal` networks, which cannot span hosts';
  if (service.internal === true) return internalOnly;
  for (const [otherName, other] of project) {
    const isShared = Object.keys(other.networks ?? {}).some((one) => Object.hasOwn(networks, one));
    if (other.internal === true && isShared)
      return `shares a network with ${otherName}, and that service ${internalOnly}`;
  }
  return null;
}

/** Lists the directories and devices that the service uses and that exist on only one host. */
export function hostSpecificPaths(service: ContainerSettings): readonly string[] {
  const { hostPaths = {}, pathScopes = {}, devices = [] } = service;
  const places = [...Object.values(hostPaths), ...devices].map((text) => text.split(':')[0] ?? '');
  return places.filter((path) => isHostSpecific(path) && pathScopes[path] === undefined);
}

function namespaceOwners({ networkMode, pidMode, ipcMode }: ContainerSettings): readonly string[] {
  return [networkMode, pidMode, ipcMode].flatMap((mode) => joinedIn(mode) ?? []);
}

/**
 * Returns a phrase such as 'writes to /mnt/data; …' if the service writes to storage that hosts share, or null
 * otherwise. Such a service stays on one host unless the Compose file sets `x-trellis.spread`.
 */
export function sharedWriteOf(service: ContainerSettings): string | null {
  const { hostPaths = {}, pathScopes = {} } = service;
  const paths = Object.values(hostPaths).flatMap((text) => {
    const [path = '', options = ''] = text.split(':');
    return pathScopes[path] === 'shared' && !options.split(',').includes('ro') ? [path] : [];
  });
  const devices = networkVolumesOf(service).flatMap(({ device, isReadOnly }) =>
    isReadOnly ? [] : [device],
  );
  const [written] = [...paths, ...devices];
  return written === undefined
    ? null
    : `writes to ${written}; set \`x-trellis: { spread: true }\` to let several hosts write to it concurrently`;
}
