/** Parses the status that hosts publish about their storage. Malformed parts are treated as not reported. */
import type { HostId, ObjectId } from '../ids.ts';
import { fieldsOf } from './fact-fields.ts';
import { memoized } from '../memoized.ts';

/** The maximum number of earlier versions kept in a storage's history. */
export const storagePastMax = 16;
const asidesMax = 256;
const leftMax = 256;

type Row = StorageFact['storage'][number];

/** Caches the parsed storage status of hosts, which is requested very frequently. */
const readOnce = memoized(read);

/** Parses the status that a host published about its storage. Returns null if it is invalid, and never throws. */
export function readStorageFact(value: unknown): StorageFact | null {
  return typeof value === 'object' && value !== null ? readOnce(value) : null;
}

function read(value: object): StorageFact | null {
  const { v, storage } = fieldsOf(value);
  if (v !== 1 || !Array.isArray(storage)) return null;
  const {
    asides: reported,
    left: reportedLeft,
    replicas: reportedReplicas,
    snapshotProblem,
    ...rest
  } = value as StorageFact;
  const asides = Array.isArray(reported) ? reported.filter(isAside).slice(0, asidesMax) : [];
  const [left, replicas] = [readLeftovers(reportedLeft), readLeftovers(reportedReplicas)];
  return {
    ...rest,
    storage: storage.filter(isRow).map(withoutInvalidFields),
    ...(typeof snapshotProblem === 'string' && { snapshotProblem }),
    ...(asides.length === 0 ? {} : { asides }),
    ...(left.length === 0 ? {} : { left }),
    ...(replicas.length === 0 ? {} : { replicas }),
  };
}

function isRow(value: unknown): value is Row {
  const { id, state, epoch, version, from, newest } = fieldsOf(value);
  return (
    typeof id === 'string' &&
    typeof state === 'string' &&
    isVersion({ epoch, version }) &&
    (from === undefined || isVersion(from)) &&
    (newest === undefined || isVersion(newest))
  );
}

/** Drops malformed optional fields from a storage entry and keeps the rest. */
function withoutInvalidFields(row: Row): Row {
  const { past, inherited, use, hasFiles, since, ...others } = row;
  const { method, snapshotProblem, diskProblem, progress, failover, ...more } = others;
  const { verification, snapshotsFillingDisk, receivedAtMs, updateSnapshots, ...rest } = more;
  return {
    ...rest,
    ...(isVerification(verification) && { verification }),
    ...(isTexts(snapshotsFillingDisk) && { snapshotsFillingDisk }),
    ...(Array.isArray(updateSnapshots) && {
      updateSnapshots: updateSnapshots.filter(isUpdateSnapshot),
    }),
    ...((method === 'snapshots' || method === 'rsync') && { method }),
    ...(typeof snapshotProblem === 'string' && { snapshotProblem }),
    ...(typeof diskProblem === 'string' && { diskProblem }),
    ...(typeof progress === 'string' && { progress }),
    ...(isTime(receivedAtMs) && { receivedAtMs }),
    ...(isFailover(failover) && { failover }),
    ...(Number.isSafeInteger(since) && { since }),
    ...(Array.isArray(past) && past.every(isVersion) && { past: past.slice(0, storagePastMax) }),
    ...(Array.isArray(inherited) &&
      inherited.every(isInherited) && { inherited: inherited.slice(0, storagePastMax) }),
    ...(Number.isSafeInteger(use) && { use }),
    ...(typeof hasFiles === 'boolean' && { hasFiles }),
  };
}

function isTime(ms: unknown): ms is number {
  return Number.isSafeInteger(ms) && Math.abs(ms as number) < 8e15;
}

function isTexts(value: unknown): boolean {
  return Array.isArray(value) && value.every((text) => typeof text === 'string');
}

function isUpdateSnapshot(value: unknown): boolean {
  const { id, label } = fieldsOf(value);
  return typeof id === 'string' && /^[\dT.]+Z$/.test(id) && typeof label === 'string';
}

function isVerification(value: unknown): value is Verification {
  if (typeof value !== 'object' || value === null) return false;
  const { verifiedAtMs = 0, problem = '', difference } = fieldsOf(value);
  const { aside, files, count } = fieldsOf(difference);
  const isDifference = typeof aside === 'string' && isTexts(files) && Number.isSafeInteger(count);
  return (
    isTime(verifiedAtMs) &&
    typeof problem === 'string' &&
    (difference === undefined || isDifference)
  );
}

function isFailover(value: unknown): value is Failover {
  const { host, epoch, atMs, dataAtMs, missingMs } = fieldsOf(value);
  return (
    (host === null || typeof host === 'string') &&
    [epoch, atMs].every(isTime) &&
    [dataAtMs, missingMs].every((ms) => ms === null || isTime(ms))
  );
}

function isAside(value: unknown): value is NonNullable<StorageFact['asides']>[number] {
  const { storage, path, name, atMs, bytes } = fieldsOf(value);
  const isNamed = [storage, path, name].every((text) => typeof text === 'string');
  return isNamed && Number.isSafeInteger(atMs) && (bytes === null || Number.isSafeInteger(bytes));
}

function readLeftovers(reported: unknown): readonly Leftover[] {
  return (Array.isArray(reported) ? reported : []).slice(0, leftMax).flatMap((value) => {
    const { storage, path, versions, atMs } = fieldsOf(value);
    if (typeof storage !== 'string' || typeof path !== 'string') return [];
    return {
      storage,
      path,
      ...(Array.isArray(versions) && versions.every(isVersion) && { versions }),
      ...(Number.isSafeInteger(atMs) && { atMs: atMs as number }),
    };
  });
}

function isVersion(value: unknown): value is StorageVersion {
  const { epoch, version, since = 0 } = fieldsOf(value);
  return [epoch, version, since].every(Number.isSafeInteger);
}

function isInherited(value: unknown): value is InheritedVersion {
  return isVersion(value) && typeof fieldsOf(value)['storage'] === 'string';
}

/**
 * The storage epochs that a host remembers and publishes, by storage ID. An epoch is a number that increases each time
 * a host becomes the storage's primary.
 */
export interface StorageEpochsFact {
  readonly v: 1;
  readonly epochs: Readonly<Record<string, number>>;
  /**
   * By storage ID, the counter that shows which host used the storage last (`use` in `StorageFact`). Omitted if there
   * are none or the host does not report them.
   */
  readonly uses?: Readonly<Record<string, number>>;
}

/**
 * Reads the `epochs` or `uses` counters from a host's 'storage-epochs' status. Returns up to `max` pairs of storage ID
 * and number, skipping invalid entries.
 */
export function readStorageNumbers(
  value: unknown,
  field: 'epochs' | 'uses',
  max: number,
): readonly (readonly [string, number])[] {
  const { v, [field]: numbers } = fieldsOf(value);
  if (v !== 1) return [];
  return Object.entries(fieldsOf(numbers))
    .slice(0, max)
    .filter(
      (entry): entry is [string, number] =>
        /^[0-9a-f]{16}$/.test(entry[0]) && Number.isSafeInteger(entry[1]),
    );
}

/** A standby that has every write that is older than `ageMs`. */
export interface ConfirmedCopy {
  readonly host: HostId;
  readonly ageMs: number;
}

/** The status that a host publishes about the storage it has. */
export interface StorageFact {
  readonly v: 1;
  readonly storage: readonly {
    readonly name: string;
    readonly id: ObjectId;
    readonly state: 'active' | 'replica' | 'absent' | 'failed';
    /**
     * The epoch in which this copy of the data was written; the number increases each time a host becomes the storage's
     * primary. 0 if there never was a primary.
     */
    readonly epoch: number;
    /** The version of the data. It increases with changes made under the same primary. */
    readonly version: number;
    /**
     * The replication lag in milliseconds as the replica measures it: 0 if it is in sync or is the primary, or null if
     * unknown.
     */
    readonly lagMs: number | null;
    /** The host's own opinion. Read it through `storageFactOf`, which corrects it with the voters' set of current copies. */
    readonly isInSync: boolean;
    /** Set if the host has a complete replica, however old. Omitted by releases before feature level 8. */
    readonly hasReplica?: true;
    /** If the lag is unknown, when the replica last received data, by the host's wall clock. */
    readonly receivedAtMs?: number;
    readonly bytes: number;
    /**
     * On the primary, if the storage directory was recreated since it took over, the first data version after that; see
     * `StorageVersion`.
     */
    readonly since?: number;
    /** On the primary, the version of the data that it had when it became the primary. */
    readonly from?: StorageVersion;
    /** On the primary, the ancestors of the data version that it took over with (`from`), newest first. */
    readonly past?: readonly StorageVersion[];
    /**
     * On the primary, the data versions of removed storages whose complete contents this storage took over. Omitted if
     * there are none.
     */
    readonly inherited?: readonly InheritedVersion[];
    /** The newest version that this host knows of, if it does not have that version itself. */
    readonly newest?: StorageVersion;
    /** Set on a primary whose files have not been scanned for several seconds, so that `version` may be out of date. */
    readonly isLate?: true;
    /** Set on a primary whose directory has disappeared, so that no more writes reach it. */
    readonly isLost?: true;
    /**
     * The error on this host, or null. On a primary it means that the files cannot be read, so `version` may be out of
     * date.
     */
    readonly reason: string | null;
    /**
     * Shows which host used the storage last: a host that starts using it sets this counter above all values it knows
     * of. 0 if this host never used the storage; omitted if not reported.
     */
    readonly use?: number;
    /** Whether the storage path contains any files, or a complete replica exists next to it. Omitted if not reported. */
    readonly hasFiles?: boolean;
    /** How this host stores and replicates the storage. Omitted for rsync and for storage that is not replicated. */
    readonly method?: ReplicationMethod;
    /** Why this host does not use snapshots for this storage although the environment allows them. */
    readonly snapshotProblem?: string;
    /** Why the path is not on the data disk that the storage asks for, such as 'is on tmpfs'. */
    readonly diskProblem?: string;
    /** The progress of a long-running transfer, such as 'initial copy: 1.2 GB of about 3 GB'. */
    readonly progress?: string;
    /** Set on a primary that took over without a final transfer from the previous primary. */
    readonly failover?: Failover;
    /** Omitted if the host's release cannot compare replicas. */
    readonly verification?: Verification;
    /** If the disk is nearly full, the IDs of the snapshots that only an operator may delete, oldest first. */
    readonly snapshotsFillingDisk?: readonly string[];
    /** The `before-update` snapshots on this host. Omitted if there are none, and by older releases. */
    readonly updateSnapshots?: readonly { readonly id: string; readonly label: string }[];
  }[];
  /**
   * Why this host cannot use btrfs snapshots for any storage. Omitted if it can, or if its release does not support
   * snapshots.
   */
  readonly snapshotProblem?: string;
  /**
   * Quarantined data (files that Trellis moved aside instead of deleting), newest first, including that of storage
   * which this host no longer has. Omitted if there is none.
   */
  readonly asides?: readonly {
    /** The storage that uses the path now or used it last. */
    readonly storage: string;
    /** The path, with symbolic links resolved. */
    readonly path: string;
    readonly name: string;
    /** When the data was quarantined, by the host's wall clock. For display only. */
    readonly atMs: number;
    /** The size in bytes, or null if it has not been measured yet. */
    readonly bytes: number | null;
  }[];
  /**
   * Files left behind at the paths of storage that this host no longer has. Omitted if there are none or the host does
   * not report them.
   */
  readonly left?: readonly Leftover[];
  /** The complete replicas of storage that this host no longer has. Omitted if there are none, and by older releases. */
  readonly replicas?: readonly Leftover[];
}

/** Data that a host has kept from storage that it no longer has. */
export interface Leftover {
  /** The storage that last used the path. */
  readonly storage: string;
  readonly path: string;
  /** The version of the data, followed by its ancestors. Omitted if it was not replicated, and by older releases. */
  readonly versions?: readonly StorageVersion[];
  /** When the host stopped using the path, by its wall clock. Omitted by older releases. */
  readonly atMs?: number;
}

export type ReplicationMethod = 'snapshots' | 'rsync';

/** The results of comparing a host's replica with the primary. */
export interface Verification {
  /** When the replica was last found identical, by the host's wall clock. */
  readonly verifiedAtMs?: number | undefined;
  /** Why the scheduled comparison keeps failing. */
  readonly problem?: string | undefined;
  /** The last replica that differed: its name in quarantine, the first paths that differ, and the number of all of them. */
  readonly difference?: {
    readonly aside: string;
    readonly files: readonly string[];
    readonly count: number;
  };
}

/** Describes the writes that a failover may have lost. Times are by the new primary's wall clock. */
export interface Failover {
  /** The previous primary, which still has the lost writes, or null if it is unknown. */
  readonly host: HostId | null;
  /**
   * The epoch (lease number) under which the previous primary ran. If that host returns with unreplicated writes, it
   * moves its data to a directory named `aside-EPOCH`.
   */
  readonly epoch: number;
  readonly atMs: number;
  /** The approximate time up to which the data contains all writes, or null if it is unknown. */
  readonly dataAtMs: number | null;
  /** Approximately how long the previous primary could still write after `dataAtMs`, or null if it is unknown. */
  readonly missingMs: number | null;
}

/**
 * Identifies one state of a storage's data. The epoch increases with each new primary, and the version with changes
 * under that primary.
 */
export interface StorageVersion {
  readonly epoch: number;
  readonly version: number;
  /**
   * If the storage directory was recreated under the current primary, the first version after that. Earlier versions
   * refer to different files.
   */
  readonly since?: number;
}

/** A version of another storage that previously used the same path. */
export interface InheritedVersion extends StorageVersion {
  readonly storage: string;
}
