/** Files that work waits for: their host does not answer, and no other one may go on with what it has. */
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { NodeApi } from '../../node-api.ts';
import { mayKeepData } from '../../plan/kept-data.ts';
import { leaseNameOf, leaseOf } from '../../plan/leases.ts';
import { reportedVolumes } from '../../plan/reported.ts';
import { volumeWords } from './bound-work.ts';
import { copiesOf } from '../storage/storage-copies.ts';
import type { CopyOn } from '../storage/storage-copies.ts';

export interface AwaitedFiles {
  /** Null: they are in a volume of its image. */
  readonly storage: string | null;
  readonly path: string;
  /** Has the newest of them, and does not answer. */
  readonly host: string;
  /** Of the hosts that answer the one with the newest copy, and how old that is; null: none has any. */
  readonly next: { readonly host: string; readonly words: string } | null;
  /** Copies are made: whoever goes on takes the lease by force. */
  readonly isCopied: boolean;
}

/** Null: it waits for no files. `home`: where the plan has the instance, for services that have files on several hosts. */
export function awaitedFiles(
  node: NodeApi,
  service: Service,
  home: Pick<HostView, 'id'> | null = null,
): AwaitedFiles | null {
  const storage = node.envView().storage.get(service.follows ?? '');
  if (storage === undefined) return awaitedData(node, service, home);
  if (storage.isShared === true) return null;
  const isCopied = storage.driver === 'sync';
  const all = copiesOf(node, storage);
  const copies = all.filter(({ hasFiles }) => hasFiles);
  const isOne = leaseOf(service, storage) !== null || service.count.perRole?.max === 1;
  const newest = isOne ? copies[0] : copies.find(({ host }) => host === home?.id);
  if (newest === undefined || newest.isAlive) return null;
  const living = isCopied ? copies.filter(({ isAlive }) => isAlive) : [];
  // A living host has a copy in sync: the work goes on there as soon as the voters agree.
  if (living.some(({ isInSync }) => isInSync)) return null;
  // After `lease force-active` a live host has the lease, or a later epoch, with or without files.
  const holder = node
    .leaseHolders()
    .get(leaseNameOf(node.env, { kind: 'storage', id: storage.id }));
  const isForced = ({ host, isAlive, age }: CopyOn): boolean =>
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

/** Files that the service has written into volumes of its image, on a host that is dead; see `kept-data.ts`. */
function awaitedData(
  node: NodeApi,
  service: Service,
  home: Pick<HostView, 'id'> | null,
): AwaitedFiles | null {
  if (!mayKeepData(service)) return null;
  const isOne = service.isExclusive === true || home === null;
  for (const host of node.hosts()) {
    if (host.liveness !== 'dead' || (!isOne && host.id !== home.id)) continue;
    const volumes = reportedVolumes(node.fact('docker', host.node)?.value);
    const volume = volumes.find((one) => one.service === service.name && one.hasData === true);
    if (volume === undefined) continue;
    const path = volumeWords(volume.path);
    return { storage: null, path, host: host.name, next: null, isCopied: false };
  }
  return null;
}

/** By name of the service; those that wait for none are left out. */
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
