/** The interface through which the daemon uses the storage plugin. */
import type { ReplicationMethod, StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { DesiredView, RunningPlugin } from '../api.ts';
import type { ListedSnapshot } from './btrfs/replicator.ts';
import type { Snapshot } from './btrfs/snapshots.ts';
import type { Ground } from './grounds.ts';
import type { Fitness } from './standing.ts';

export interface RunningStorage extends RunningPlugin {
  /** The path holds the newest content that is here: awaited before a workload of that lease is started. Idempotent. */
  activate(id: ObjectId, epoch: number): Promise<void>;
  /** Last copy before this host takes over from `holder`, which has stopped. */
  settle(id: ObjectId, holder: HostId): Promise<Fitness>;
  /** Nothing runs under its lease here any more. */
  ended(id: ObjectId): void;
  /** Why nothing can be started on it here, whatever others have: its directory is gone, say. Null: all is well. */
  problemOf(id: ObjectId): string | null;
  /** May this host become active without losing what it has heard of? Unknown storage: fit. */
  fitness(id: ObjectId): Fitness;
  facts(): StorageFact;
  /** Ground under the storage's path: asked before work that needs no lease of it is started. */
  groundOf(id: ObjectId): Ground;
  grounds(): Readonly<Record<string, Ground>>;
  /** Accepts whatever is under its path now: another disk, or nothing where there were files. False: this host has no such storage. */
  accept(id: ObjectId): Promise<boolean>;
  /** Swaps the primary's data with quarantined data. Rejects with the reason if it cannot. */
  restoreAside(id: string, name: string): Promise<void>;
  /** Permanently deletes quarantined data of a path. Returns false if there is none of that name. */
  removeAside(path: string, name: string): Promise<boolean>;
  /** Takes a snapshot of each storage whose services get another image in this view. Awaited before containers change. Never rejects. */
  beforeUpdate(view: DesiredView): Promise<void>;
  /** The snapshots on this host, oldest first; [] if the storage does not use snapshots here. */
  snapshots(id: ObjectId): readonly ListedSnapshot[];
  /** On the primary. `label` matches `labelPattern`, or is ''. Like the next three, rejects with a reason for the operator. */
  takeSnapshot(id: ObjectId, label: string): Promise<Snapshot>;
  /** Deletes a snapshot from this host. False if it is not here. */
  removeSnapshot(id: ObjectId, name: string): Promise<boolean>;
  /** On the primary: stops the services, replaces the data, and starts them. Resolves to the snapshot of the replaced data. */
  rollBack(id: ObjectId, name: string): Promise<Snapshot>;
  /** On the primary: changes the replication method. The row's `progress` names the current step. */
  convert(id: ObjectId, to: ReplicationMethod): Promise<void>;
  /** The host is about to leave: what others have is noted while they are still heard. `purge` goes by it. Never rejects. */
  prepareToLeave(): Promise<void>;
}
