/** The interface through which the plugin's operations use storage on this host. */
import type { ReplicationMethod } from '../../../crdt/facts/storage-fact.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { DesiredView, RunningPlugin, PluginKey } from '../../api.ts';
import type { StorageView } from './backup-view.ts';
import type { Replacement } from './replace-data.ts';
import type { KeptData } from './replicator.ts';
import type { PlannedImages } from './btrfs/images.ts';
import type { ListedSnapshot } from './btrfs/replicator.ts';
import type { Snapshot } from './btrfs/snapshots.ts';
import type { VerifyOptions, VerifyOutcome } from './verify/verifier.ts';
import { storageDriver, type StorageDriver } from '../../storage-api.ts';
import type { StorageMoveAnswer } from '../operations/storage-answers.ts';
import { type ForkData, type ForkDataRequest } from './fork-data.ts';

export const storageKey = storageDriver as PluginKey<RunningStorage>;

export interface MoveOptions {
  /** Only validates the move. */
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
  onStep(text: string): void;
}

/** The resolved directories of a move, and the name of the quarantined previous files. */
export type MovedFiles = Pick<StorageMoveAnswer, 'from' | 'to' | 'aside'>;

export interface RunningStorage extends RunningPlugin, StorageDriver {
  /**
   * Accepts whatever is at the storage's path now, such as a different disk or an empty directory. Returns false if
   * this host does not have the storage.
   */
  accept(id: ObjectId): Promise<boolean>;
  /** Swaps the primary's data with quarantined data. Rejects with the reason if it cannot. */
  restoreAside(id: string, name: string): Promise<void>;
  /** Permanently deletes quarantined data of a path. Returns false if there is none of that name. */
  removeAside(path: string, name: string): Promise<boolean>;
  /**
   * Takes a snapshot of each storage whose services get a different image in this desired state. Awaited before
   * containers change. Never rejects.
   */
  beforeUpdate(view: DesiredView, plannedFor: (storage: string) => PlannedImages): Promise<void>;
  /** Lists the snapshots on this host, oldest first. Empty if the storage does not use snapshots here. */
  snapshots(id: ObjectId): readonly ListedSnapshot[];
  /**
   * Takes a manual snapshot on the primary. `label` must be valid in a snapshot name, or ''. Like the next three methods, it
   * rejects with a reason for the operator.
   */
  takeSnapshot(id: ObjectId, label: string): Promise<Snapshot>;
  /** Deletes a snapshot from this host. Returns false if this host does not have it. */
  removeSnapshot(id: ObjectId, name: string): Promise<boolean>;
  /** On the primary: stops the services, replaces the data, and starts them. Resolves to the snapshot of the replaced data. */
  rollBack(id: ObjectId, name: string): Promise<Snapshot>;
  /** On the primary: changes the replication method. The `progress` field of the status row shows the current step. */
  convert(id: ObjectId, to: ReplicationMethod): Promise<void>;
  /** Moves the files to a new directory on this host. Services under the storage's lease restart. */
  move(id: ObjectId, to: string, options: MoveOptions): Promise<MovedFiles>;
  /** On a standby: compares the replica with the primary, and repairs it if it differs. Rejects if it cannot be compared. */
  verify(id: ObjectId, options: VerifyOptions): Promise<VerifyOutcome>;
  /** Runs `work` with a view of the storage's files on this host, which is the primary or a standby. One at a time. */
  withView<T>(id: ObjectId, work: (view: StorageView) => Promise<T>): Promise<T>;
  /** Makes a writable copy of the files on this host, which is the primary or a standby. */
  fork(id: ObjectId, request: ForkDataRequest): Promise<ForkData>;
  /** On the primary: runs `work`, which may replace mounted directories without making the standbys quarantine their replicas. */
  replaceDirectories(id: ObjectId, work: () => Promise<void>): Promise<void>;
  /** Replaces the data on the primary, or on any host of an uninitialized storage. Services under its lease restart. */
  replaceData(id: ObjectId, replacement: Replacement): Promise<KeptData>;
}
