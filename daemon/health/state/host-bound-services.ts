/**
 * Finds services that cannot leave their host because it has the only copy of their data, so that a drain or move can
 * be refused with a clear reason.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { ClusterError } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import { VolumeData, tiesToHost } from '../../plan/data/volume-data.ts';
import { isHostLocal } from '../../plan/data/storage-files.ts';
import { envMembers } from '../../exclusive/members.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';

export interface BoundWork {
  readonly role: string;
  /** The storage that contains the data, or null if it is in an anonymous volume. */
  readonly storage: Storage | null;
  /** A description of where the data is stored. */
  readonly place: string;
  /** The names of the affected services, sorted. */
  readonly services: readonly string[];
}

/** Returns the services that are tied to this host by their data. Stopped services are left out. */
export function boundWorkOn(node: NodeApi, host: HostId): readonly BoundWork[] {
  const view = node.envView();
  const here = new Set(
    node.effectivePlacements().flatMap((one) => (one.host === host ? [one.service] : [])),
  );
  const bound = [...view.services.values()].flatMap((service) => {
    const followed = view.storage.get(service.follows ?? '');
    const storage = followed !== undefined && isHostLocal(followed) ? followed : null;
    const path = volumeTying(node, service, host);
    // A per-host service has separate data on each host, so none of its instances needs to move.
    const isOne = service.count.perRole !== undefined;
    const isHere = service.isEnabled && isOne && here.has(service.id);
    if (!isHere || (storage === null && path === undefined)) return [];
    return { service, storage, place: storage?.path ?? describeVolume(path ?? '') };
  });
  return [...Map.groupBy(bound, (one) => one.storage ?? one.service).values()].map((group) => {
    const { service, storage, place } = group[0]!;
    const services = group.map((one) => one.service.name).toSorted(compareText);
    return { role: service.role, storage, place, services };
  });
}

export function describeVolume(path: string): string {
  return `the anonymous volume ${path}`;
}

/** Returns the container path of an anonymous volume whose data keeps a service on this host. */
export function volumeTying(node: NodeApi, service: Service, host: HostId): string | undefined {
  const owner = node.hosts().find(({ id }) => id === host)?.node;
  const fact = owner === undefined ? null : node.fact(instancesTopic, owner);
  const storage = node.envView().storage.get(service.follows ?? '');
  return (fact?.value.volumes ?? []).find(
    (one) =>
      one.service === service.name &&
      one.hasData === true &&
      tiesToHost(service, storage, one.path),
  )?.path;
}

/** Collects the anonymous volumes that contain data, as currently reported by the hosts. */
export function keptDataOf(node: Pick<NodeApi, 'env' | 'hosts' | 'facts'>): VolumeData {
  const kept = new VolumeData();
  const members = envMembers(node);
  kept.look(members, node.facts(instancesTopic));
  return kept;
}

/** Returns the storage that a lease protects or that the services under the lease use, or null if there is none. */
export function storageOfLease(
  view: Pick<EnvView, 'storage' | 'services'>,
  { storage, services }: { readonly storage: string | null; readonly services: readonly string[] },
): Storage | null {
  const followed = services.map((name) => view.services.get(name)?.follows).find(Boolean);
  return view.storage.get(storage ?? followed ?? '') ?? null;
}

/** Explains how to make the data available on other hosts. `storage` is null for an anonymous volume. */
export function replicationAdvice(storage: Storage | null): string {
  if (storage === null)
    return 'to make the data movable, put it in replicated storage with `follows` and `imageVolumes: true`';
  const { name, isExclusive } = storage;
  if (isProjectStorage(storage) && isExclusive)
    return 'to make the data movable, remove `copies: 0` from `x-trellis`';
  return `to make the data movable, replicate ${name} with \`driver: sync\` and \`exclusive: true\`, or set \`shared: true\` if all hosts mount the same directory`;
}

/** Throws CONFLICT if a service cannot leave the host because its only copy of the data is there. */
export function assertNothingBound(
  node: NodeApi,
  host: { readonly id: HostId; readonly name: string },
): void {
  const work = boundWorkOn(node, host.id);
  const [first] = work;
  if (first === undefined) return;
  const stays = work.map(({ place, services }) => `${services.join(', ')} (${place})`);
  const services = work.flatMap((one) => one.services);
  const stop = services.map((name) => `\`trellis service stop ${name}\``).join(', ');
  throw new ClusterError('CONFLICT', {
    reason: `the data of ${stays.join(' and of ')} exists only on ${host.name}`,
    todo: `stop it while ${host.name} is offline (${stop}), or leave it there with --partly; ${replicationAdvice(first.storage)}`,
    services,
  });
}

/** Returns the distinct host paths that the services need, excluding those that each host creates for itself. */
export function requiredHostPaths(services: readonly Service[]): readonly string[] {
  const texts = services.flatMap(({ hostPaths = {}, pathScopes = {}, devices = [] }) => [
    ...Object.values(hostPaths).filter((text) => pathScopes[text.split(':')[0] ?? ''] !== 'local'),
    ...devices,
  ]);
  const paths = texts.map((text) => text.split(':')[0] ?? '');
  return [...new Set(paths)].filter((path) => path.startsWith('/') && path !== '/');
}
