/** Provides an unchanging view of a storage's files for a backup. Views that a crash left are deleted at the next start. */
import { rm } from 'node:fs/promises';
import { CopyError } from './copy-error.ts';
import { deleteSubvolumes, noTimeoutMs, run, snapshot } from './btrfs/commands.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import type { Replicator, StorageParts } from './replicator.ts';
import { RsyncReplicator } from './rsync/replicator.ts';

export interface StorageView {
  /** The directory with the storage's files. Do not write to it. Its path is the same for each backup on a host. */
  readonly directory: string;
  /**
   * `snapshot` and `replica` (on a standby) have the files of one moment. `copy` does too, but the services were paused
   * briefly to make it. `live` is the storage's own directory, which services may change while it is read.
   */
  readonly source: 'snapshot' | 'replica' | 'copy' | 'live';
  /** How far the view was behind the primary when it was made, or null if that is unknown. */
  readonly lagMs: number | null;
  /** Aborted when the view is no longer valid. The reader must then stop and discard its result. */
  readonly signal: AbortSignal;
}

/** A pause that is too short for the copy is doubled on the next attempt. */
const copyAttemptsMax = 4;

export async function withView<T>(
  parts: StorageParts,
  replicator: Replicator,
  signal: AbortSignal,
  work: (view: StorageView) => Promise<T>,
): Promise<T> {
  const { layout, status, alone } = parts;
  if (status.desired.driver === 'local')
    return await work({ directory: layout.path, source: 'live', lagMs: 0, signal });
  const subvolumes = replicator instanceof SnapshotReplicator ? replicator.subvolumes : null;
  const directory = subvolumes?.backup ?? layout.backup;
  const remove = (): Promise<void> =>
    subvolumes === null
      ? rm(directory, { recursive: true, force: true })
      : deleteSubvolumes([directory]);
  // Replication replaces changed files instead of writing to them, so hard links keep their content.
  const link = (from: string): Promise<string> =>
    run(['cp', '-alT', '--', from, directory], { signal, timeoutMs: noTimeoutMs });
  await remove();
  try {
    if (status.state.role === 'active' && replicator instanceof RsyncReplicator) {
      await retryCopy(() => replicator.withStagingCopy(() => link(layout.snapshot)));
      return await work({ directory, source: 'copy', lagMs: 0, signal });
    }
    const made = await alone(async () => {
      const { role, snapshot: name = '' } = status.state;
      if (role !== 'active' && role !== 'copy') throw new Error('this host has no replica of it');
      const from = role === 'active' ? subvolumes?.live : subvolumes?.filesOf(name);
      // A read-only snapshot of a replica keeps its received UUID, so `btrfs receive` could pick it as a parent.
      if (from !== undefined) await snapshot(from, directory, 'writable');
      else await link(layout.copy);
      const { lagMs } = status.row(parts.context.clock.monotonicMs());
      return { source: role === 'active' ? 'snapshot' : 'replica', lagMs } as const;
    });
    return await work({ directory, ...made, signal });
  } finally {
    await remove();
  }
}

async function retryCopy(copy: () => Promise<unknown>): Promise<unknown> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await copy();
    } catch (error) {
      if (!(error instanceof CopyError) || attempt === copyAttemptsMax) throw error;
    }
  }
}
