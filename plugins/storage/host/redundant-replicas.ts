/** Deletes quarantined replicas once this host has a new replica that includes all their data. */
import type { StorageParts } from './replicator.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** Deletes the replica from the previous replication method. */
export async function dropConverted({ status, layout, context }: StorageParts): Promise<void> {
  for (const { name } of await layout.quarantined.list()) {
    const [, epoch, version] = /^aside-converted-(\d+)-(\d+)$/.exec(name) ?? [];
    if (epoch === undefined) continue;
    if (!status.contains({ epoch: Number(epoch), version: Number(version) })) continue;
    await layout.quarantined.remove(name);
    context.requestReconcile('deleted the replica from the previous replication method');
  }
}

/** Deletes the replicas of a removed storage that had this path. */
export async function dropInherited({ status, layout, context }: StorageParts): Promise<void> {
  const inherited = status.inherited();
  if (inherited.length === 0) return;
  const storage = status.desired.name;
  try {
    const dropped = await layout.quarantined.dropInherited(inherited);
    if (dropped.length === 0) return;
    context.log.info('storage.copies-inherited', { storage, asides: dropped });
    context.requestReconcile('deleted replicas left over from a removed storage');
  } catch (error) {
    context.log.warn('storage.copies-not-dropped', { storage, reason: reasonOf(error) });
  }
}
