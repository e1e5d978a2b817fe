/** Provides an unchanging view of a storage's files for a backup. Views that a crash left are deleted at the next start. */
import { rm } from 'node:fs/promises';
import type { StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import { CopyError } from './copy-error.ts';
import { deleteSubvolumes, noTimeoutMs, run, snapshot } from './btrfs/commands.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import type { Replicator, StorageParts } from './replicator.ts';
import { RsyncReplicator } from './rsync/replicator.ts';
import { freshMs } from './rsync/staging.ts';
import { versionOf } from './state.ts';
import { epochElsewhere } from './storage-status.ts';

export interface StorageView {
  /** The directory with the storage's files. Do not write to it. Its path is the same for each backup on a host. */
  readonly directory: string;
  /**
   * `snapshot` and `replica` (on a standby) have the files of one moment. `copy` does too, but the services were paused
   * briefly to make it. `live` is the storage's own directory, which services may change while it is read.
   */
  readonly source: 'snapshot' | 'replica' | 'copy' | 'live';
  /** The version that the primary assigned or confirmed for this view. Null for storage that is not replicated. */
  readonly version: StorageVersion | null;
  /** The view has every write up to this time, by this host's wall clock. */
  readonly asOfMs: number;
  /** Aborted when the view is no longer valid. The reader must then stop and discard its result. */
  readonly signal: AbortSignal;
}

interface ViewOptions {
  /** Returns the current replication method, which a pull can change. */
  readonly replicator: () => Replicator;
  /** Fetches the primary's latest writes, and returns whether that succeeded. */
  readonly pull: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** A pause that is too short for the copy is doubled on the next attempt. */
const copyAttemptsMax = 4;

/** Rejects if the view cannot be brought up to date, so that old data is never backed up as current. */
export async function withView<T>(
  parts: StorageParts,
  options: ViewOptions,
  work: (view: StorageView) => Promise<T>,
): Promise<T> {
  const { layout, status, alone, context } = parts;
  const { signal } = options;
  const asOfMs = Math.round(context.clock.wallMs());
  if (status.desired.driver === 'local')
    return await work({ directory: layout.path, source: 'live', version: null, asOfMs, signal });
  if (status.state.role !== 'active' && !(await options.pull()))
    throw new Error(
      `this standby cannot fetch the latest writes: ${status.fault ?? 'the primary is not available'}`,
    );
  if (epochElsewhere(status.desired, context.self.hostId) > status.state.epoch)
    throw new Error('another host has become the primary');
  const replicator = options.replicator();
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
      const version = versionOf(status.state);
      return await work({ directory, source: 'copy', version, asOfMs, signal });
    }
    const made = await alone(async () => {
      const { role, snapshot: name = '' } = status.state;
      if (role !== 'active' && role !== 'copy') throw new Error('this host has no replica of it');
      if (role === 'active') await replicator.poll(true);
      const from = role === 'active' ? subvolumes?.live : subvolumes?.filesOf(name);
      // A read-only snapshot of a replica keeps its received UUID, so `btrfs receive` could pick it as a parent.
      if (from !== undefined) await snapshot(from, directory, 'writable');
      else await link(layout.copy);
      const source = role === 'active' ? 'snapshot' : 'replica';
      return { source, version: versionOf(status.state) } as const;
    });
    // With rsync, the primary may have sent a consistent copy that it made just before the request.
    const ageMs = subvolumes === null ? freshMs : 0;
    return await work({ directory, ...made, asOfMs: asOfMs - ageMs, signal });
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
