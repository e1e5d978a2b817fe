/** Finds services that cannot start because their latest data is on an unreachable host. */
import type { HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { NodeApi } from '../../node-api.ts';
import { leaseNameOf, leaseOf } from '../../plan/leases/leases.ts';
import { describeVolume, volumeTying } from './host-bound-services.ts';
import { replicasOf, type HostReplica } from '../data/storage-copies.ts';
import type { AwaitedFiles } from './conditions.ts';

/**
 * Returns the data that a service is waiting for, or null if there is none. `home` is the instance's planned host,
 * which matters when each host has its own data.
 */
export function awaitedFiles(
  node: NodeApi,
  service: Service,
  home: Pick<HostView, 'id'> | null = null,
): AwaitedFiles | null {
  const storage = node.envView().storage.get(service.follows ?? '');
  const ofStorage = storage === undefined ? null : awaitedStorage(node, service, storage, home);
  return ofStorage ?? awaitedData(node, service, storage, home);
}

function awaitedStorage(
  node: NodeApi,
  service: Service,
  storage: Storage,
  home: Pick<HostView, 'id'> | null,
): AwaitedFiles | null {
  if (storage.isShared === true) return null;
  const isCopied = storage.driver === 'sync';
  const all = replicasOf(node, storage);
  const copies = all.filter(({ hasFiles }) => hasFiles);
  const isOne = leaseOf(service, storage) !== null || service.count.perRole?.max === 1;
  const newest = isOne ? copies[0] : copies.find(({ host }) => host === home?.id);
  if (newest === undefined || newest.isAlive) return null;
  const living = isCopied ? copies.filter(({ isAlive }) => isAlive) : [];
  // If a live host has an in-sync replica, the service fails over to it as soon as the lease is granted.
  if (living.some(({ isInSync }) => isInSync)) return null;
  // Stop waiting if an operator has forced a takeover with `lease force-active`. A live host then holds the lease or
  // has held it more recently, even if it has no data.
  const holder = node
    .leaseHolders()
    .get(leaseNameOf(node.env, { kind: 'storage', id: storage.id }));
  const isForced = ({ host, isAlive, age }: HostReplica): boolean =>
    isAlive && (host === holder?.host || age[0] > newest.age[0]);
  if (isCopied && all.some(isForced)) return null;
  const [next] = living;
  return {
    storage: storage.name,
    path: storage.path,
    host: newest.name,
    next: next === undefined ? null : { host: next.name, words: next.words },
    isCopied,
  };
}

/** Finds data that the service wrote to an anonymous volume on a host that is now dead. */
function awaitedData(
  node: NodeApi,
  service: Service,
  storage: Storage | undefined,
  home: Pick<HostView, 'id'> | null,
): AwaitedFiles | null {
  const lease = leaseOf(service, storage);
  const holder = lease && node.leaseHolders().get(leaseNameOf(node.env, lease))?.host;
  // An operator has forced a takeover, or the data is left over from an earlier holder.
  if (node.hosts().some(({ id, liveness }) => id === holder && liveness === 'alive')) return null;
  const isOne = lease !== null || home === null;
  for (const host of node.hosts()) {
    if (host.liveness !== 'dead' || (!isOne && host.id !== home.id)) continue;
    const volume = volumeTying(node, service, host.id);
    if (volume === undefined) continue;
    const path = describeVolume(volume);
    return { storage: null, path, host: host.name, next: null, isCopied: false };
  }
  return null;
}

/** Returns the data that each blocked service is waiting for, by service name. */
export function allAwaitedFiles(node: NodeApi): ReadonlyMap<string, AwaitedFiles> {
  const isAnyDead = node.hosts().some(({ liveness }) => liveness === 'dead');
  const services = isAnyDead ? [...node.envView().services.values()] : [];
  return new Map(
    services.flatMap((service) => {
      const files = service.isEnabled ? awaitedFiles(node, service) : null;
      return files === null ? [] : [[service.name, files] as const];
    }),
  );
}
