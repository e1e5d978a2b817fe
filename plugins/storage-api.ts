/** The interface through which leases and the reconcile loop use the plugin that manages storage. */
import type { StorageFact } from '../crdt/facts/storage-fact.ts';
import type { HostId, ObjectId } from '../crdt/ids.ts';
import type { PluginKey } from './api.ts';

export const storageDriver: PluginKey<StorageDriver> = 'storage';

export const volumeDriver: PluginKey<VolumeDriver> = 'volumes';

export const defaultPoolDirectory = '/var/lib/trellis-pool';

/** Returns how far a replica may be behind and still take over: the time between two versions, plus 9 s. */
export function replicaLagMsMax(storage: { readonly intervalMs?: number | undefined }): number {
  return (storage.intervalMs ?? 1_000) + 9_000;
}

/** What a lease needs from the storage that it protects. */
export type LeasedStorage = Pick<
  StorageDriver,
  'activate' | 'settle' | 'ended' | 'problemOf' | 'fitness'
>;

/** Takes the place of `StorageDriver` for storage with `driver: iscsi`. */
export interface VolumeDriver extends LeasedStorage {
  has(id: ObjectId): boolean;
}

export interface StorageDriver {
  /**
   * Puts the newest local content at the storage's path. Must be awaited before services under its lease start.
   * Idempotent.
   */
  activate(id: ObjectId, epoch: number): Promise<void>;
  /** Runs `takeOver`. If this host becomes the primary meanwhile, it quarantines its data and starts without any. */
  startingEmpty<T>(id: ObjectId, takeOver: () => Promise<T>): Promise<T>;
  /** Runs the final transfer before this host takes over from `holder`, which has stopped its services. */
  settle(id: ObjectId, holder: HostId): Promise<Eligibility>;
  /** Whether this host is the primary of a storage that has standbys, none of which is online and in sync. */
  lacksCurrentStandby(id: ObjectId): boolean;
  /**
   * Waits for the replicas to get the writes so far, and returns the standbys that have
   * them. Rejects if the storage has standbys and none does.
   */
  flush(id: ObjectId): Promise<readonly HostId[]>;
  /**
   * Tells the plugin that all services that use this storage's lease have stopped on this host. `isFlushed` is true if
   * they have not run since `flush`.
   */
  ended(id: ObjectId, isFlushed?: boolean): void;
  /**
   * Returns why the storage cannot be used on this host, such as a missing directory, or null if it can. Other hosts'
   * data is not considered.
   */
  problemOf(id: ObjectId): string | null;
  /** Whether this host can become the primary without losing data that it knows of. Unknown storage counts as eligible. */
  fitness(id: ObjectId): Eligibility;
  facts(): StorageFact;
  /**
   * Returns, by storage ID, whether each checked path is still on the disk that it was on before. Used before starting
   * services that use the storage without a lease.
   */
  diskStates(): Readonly<Record<string, BackingDiskState>>;
  /**
   * Asks which data other hosts have, just before this host leaves the cluster and can no longer reach them. `purge`
   * relies on this. Never rejects.
   */
  prepareToLeave(): Promise<void>;
}

/**
 * The state of a storage's backing disk. `same`: unchanged, or never used. `own-disk`: unchanged, but a separate mount
 * that may be late after a boot. `wrong`: the path does not have its previous content. `unknown`: not checked yet, or
 * changed since this process started.
 */
export type BackingDiskState = 'same' | 'own-disk' | 'wrong' | 'unknown';

/** What a host has at a path, as returned by the `storage/look` operation. */
export interface PathContents {
  readonly hasFiles: boolean;
  /** The non-empty subdirectories. */
  readonly full?: readonly string[];
  /** Why the path is not on a data disk, such as 'is on tmpfs'. Omitted if it is on one. */
  readonly diskProblem?: string;
}

export interface Eligibility {
  readonly isFit: boolean;
  readonly why: string;
}
