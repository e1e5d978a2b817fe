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
  const includes = (one: StorageVersion): boolean => isIn(wanted, one);
  const isInPrimary = (row: StorageFactRow): boolean =>
    row.id === wanted.storage
      ? [row, ...(row.from ? [row.from] : []), ...(row.past ?? [])].some(includes)
      : (row.inherited ?? []).some((one) => one.storage === wanted.storage && includes(one));
  return (
    fact.storage.some((row) => row.state === 'active' && !row.isLost && isInPrimary(row)) ||
    (fact.left ?? []).some((one) => one.storage === wanted.storage && one.versions?.some(includes))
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
