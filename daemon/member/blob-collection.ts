/** Periodically deletes stored image data and service files (blobs) that are no longer referenced. */
import { carriedBlobs } from '../../crdt/containers/carried-blobs.ts';
import { blobsOf } from '../../crdt/files/model.ts';
import type { Hash } from '../../crdt/ids.ts';
import { referencedBlobs } from '../../plugins/docker/images/manifest.ts';
import { neededBlobs } from './blob-replicas.ts';
import type { BlobTransfer } from '../net/blob-transfer.ts';
import type { NodeApi } from '../node-api.ts';
import type { Log } from '../base/ports.ts';
import { isBefore } from '../../crdt/environments.ts';
import { previousVersionsOf } from '../plan/rollout/rollout-records.ts';
import type { Timers } from '../../plugins/timers.ts';

const collectIntervalMs = 10 * 60_000;
/** The first collection comes early, so that a host that restarts often still frees its disk. */
const firstCollectionMs = 2 * 60_000;
/**
 * Newly stored data is protected from garbage collection for this long, because an image is stored before any service
 * references it.
 */
const graceMs = 60 * 60_000;
const fileVersionsKept = 10;
const searchedEditsMax = 200;

export function collectBlobs(
  node: NodeApi,
  blobs: BlobTransfer,
  { timers, log }: { readonly timers: Timers; readonly log: Log },
  neededByPlugins: () => readonly string[] | null,
): void {
  const collect = (): void => {
    const roots = neededByPlugins() as readonly Hash[] | null;
    if (roots === null) return;
    const needed = new Set([
      ...blobsToKeep(node, blobs),
      ...roots,
      ...referencedBlobs(blobs, roots),
    ]);
    // This host may have the only copy of what was applied here for another environment. Reading that environment
    // takes memory, so it waits until there is something to delete.
    let ofOthers: readonly ReadonlySet<Hash>[] | undefined;
    const isUsedByOthers = (hash: Hash): boolean => {
      ofOthers ??= node
        .environments()
        .filter((env) => isBefore(node.chain(), env, node.env))
        .map((env) => blobsToKeep(node.at(env), blobs));
      return ofOthers.some((used) => used.has(hash));
    };
    let earlier: ReadonlySet<string> | undefined;
    const isEarlierFile = (hash: Hash): boolean => (earlier ??= earlierFiles(node)).has(hash);
    blobs
      .collect((hash) => needed.has(hash) || isEarlierFile(hash) || isUsedByOthers(hash), graceMs)
      .then(
        ({ removed, freedBytes }) => {
          if (removed > 0) log.info('blobs.collected', { removed, freedBytes });
        },
        (error: unknown) => log.warn('blobs.not-collected', { error: String(error) }),
      );
  };
  timers.every(collectIntervalMs, collect, firstCollectionMs);
}

function blobsToKeep(node: NodeApi, blobs: BlobTransfer): ReadonlySet<Hash> {
  const view = node.envView();
  const committed = node.committedPlan()?.inputs;
  const images = [...view.images.values(), ...(committed?.images ?? [])];
  const previous = committed === undefined ? [] : neededBlobs(committed);
  const manifests = [...images.map((image) => image.manifest), ...previous];
  return new Set([...referencedBlobs(blobs, manifests), ...usedFiles(node), ...previous]);
}

/** Returns the hashes of the files that an environment uses, including those of previous versions of its services. */
export function usedFiles(node: NodeApi): readonly Hash[] {
  const view = node.envView();
  const { services = [], configFiles = [], changes = [] } = node.committedPlan()?.inputs ?? {};
  const former = changes.flatMap(previousVersionsOf).map((version) => version.former);
  return [
    ...[...view.services.values(), ...services, ...former].flatMap(carriedBlobs),
    ...blobsOf([
      ...view.configFiles.values(),
      ...configFiles,
      ...former.flatMap(({ given }) => given?.files ?? []),
    ]),
  ];
}

/** Returns the latest versions of each file that an existing service has mounted, for `project rollback`. */
function earlierFiles(node: NodeApi): ReadonlySet<string> {
  const services = new Set<string>([...node.envView().services.values()].map(({ id }) => id));
  const writes = node.past
    .edits()
    .slice(0, searchedEditsMax)
    .flatMap((edit) => node.past.writes(edit))
    .filter(({ object, pointer }) => services.has(object) && pointer.startsWith('/carries/'));
  const byMount = Map.groupBy(writes, ({ object, pointer }) => object + pointer);
  const latest = [...byMount.values()].flatMap((own) => own.slice(0, fileVersionsKept));
  return new Set(latest.map(({ value }) => String(value)));
}
