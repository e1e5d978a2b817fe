/** Decides whether the status of a host shows that it has all the data of a given version of a storage. */
import type {
  InheritedVersion,
  StorageFact,
  StorageFactRow,
  StorageVersion,
} from '../../crdt/facts/storage-fact.ts';
import { isIn } from './host/state.ts';

/** Whether the host is a primary that has this data, or has kept it as the last primary of removed storage. */
export function primaryIncludes(fact: StorageFact, wanted: InheritedVersion): boolean {
  const isInPrimary = (row: StorageFactRow): boolean =>
    row.id === wanted.storage
      ? includes([row, ...(row.from ? [row.from] : []), ...(row.past ?? [])], wanted)
      : includes(row.inherited?.filter(({ storage }) => storage === wanted.storage) ?? [], wanted);
  return (
    fact.storage.some((row) => row.state === 'active' && !row.isLost && isInPrimary(row)) ||
    (fact.left ?? []).some(
      ({ storage, versions = [] }) => storage === wanted.storage && includes(versions, wanted),
    )
  );
}

/** Returns the host's complete and working replica of the data that was written under this lease epoch, if it has one. */
export function replicaOf(
  fact: StorageFact,
  { storage, epoch }: Pick<InheritedVersion, 'storage' | 'epoch'>,
): StorageFactRow | undefined {
  return fact.storage.find(
    (row) => row.id === storage && row.state === 'replica' && row.epoch === epoch,
  );
}

function includes(versions: readonly StorageVersion[], wanted: StorageVersion): boolean {
  return versions.some((one) => isIn(wanted, one));
}
