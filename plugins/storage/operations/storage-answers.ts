/**
 * Response types for storage, shared with the CLI's views. These are a stable API: add fields, but never change or
 * remove one.
 */
import type { UnheardHost } from '../../../daemon/answers/unheard-host.ts';

/**
 * Quarantined data: files that Trellis moved to a directory next to the storage's path, because they were in the way or
 * may exist nowhere else. They are kept until an operator discards them.
 */
export interface AsideRow {
  readonly name: string;
  /** When the data was quarantined, in ISO 8601 by its host's clock. */
  readonly at: string;
  /** The size in bytes, or null if it has not been measured yet. */
  readonly bytes: number | null;
  /** The directory of the data on its host. */
  readonly path: string;
  /** What the data is and why it was quarantined, for display. */
  readonly reason: string;
}

export interface QuarantinedRow extends AsideRow {
  /** The storage's name, or its path if the storage was removed. */
  readonly storage: string;
  readonly host: string;
}

export interface StorageCopyRow {
  readonly host: string;
  /** Whether the host is online. If false, the other fields are from its last report. */
  readonly isAlive: boolean;
  /** 'active', 'replica', 'absent' or 'failed', or 'unknown' if the host has not reported a state. */
  readonly state: string;
  readonly epoch: number;
  readonly version: number;
  /**
   * Age of the oldest write that the replica is missing, as last reported by its host. 0 if nothing is known to be
   * missing, and null if the lag is unknown.
   */
  readonly lagMs: number | null;
  /** Whether the replica is recent enough for this host to take over. */
  readonly isInSync: boolean;
  readonly bytes: number;
  /** Age of the host's report, or null if it has never reported. */
  readonly ageMs: number | null;
  /** Why replication to this host failed, or null if it did not. */
  readonly reason: string | null;
  /** Whether the host has files at the path or a complete replica next to it. Null if the host does not report this. */
  readonly hasFiles: boolean | null;
  /**
   * A counter that orders hosts by when they used the storage: the host with the highest value used it last. 0 means
   * that this host never did.
   */
  readonly use: number;
  /** Set if files remain at the path of a removed storage. Omitted if there are none or the host does not report them. */
  readonly isLeft?: true;
  /** The progress of a long-running copy. Omitted if none is running. */
  readonly progress?: string;
  /** When the replica was last found identical to the primary, in ISO 8601. Omitted if it has not been verified. */
  readonly verifiedAt?: string;
  /** The quarantined data on this host, newest first. */
  readonly asides: readonly AsideRow[];
}

export interface StorageRow {
  /** The storage's name, or its path if the storage was removed. */
  readonly name: string;
  /** The storage's ID, or '' if it was removed but some of its files remain or are quarantined. */
  readonly id: string;
  readonly driver: string;
  readonly role: string;
  readonly path: string;
  /** 'required' or 'recommended' if the path must or should be on a data disk. */
  readonly dataDisk?: string;
  /** Whether all hosts see the same directory. */
  readonly shared: boolean;
  /** The display name of the storage's lease, such as 'storage dbdata'. Null if the storage is not exclusive. */
  readonly lease: string | null;
  /** The host that holds the storage's lease, or null if this host knows of none. */
  readonly active: string | null;
  /**
   * The epoch of the storage's lease, a number that increases with every new holder. 0 if the lease has never been
   * held.
   */
  readonly epoch: number;
  /** The names of the services that use the storage. */
  readonly services: readonly string[];
  /** The storage's state on each host of its role, sorted by host name. */
  readonly hosts: readonly StorageCopyRow[];
  /** The replication method: 'snapshots' or 'rsync'. Omitted if the storage is not replicated or has never been active. */
  readonly method?: string;
  /**
   * The writes that had not been replicated at the last failover and exist only on the previous primary. Omitted if
   * there are none.
   */
  readonly lostWrites?: LostWrites;
}

export interface LostWrites {
  /** The previous primary, which has the writes. */
  readonly host: string;
  /**
   * The name of the directory to which the previous primary moved the data with these writes. Null until that host is
   * back online.
   */
  readonly aside: string | null;
  /** When the failover happened, in ISO 8601. */
  readonly at: string;
  /** How recent the replica's data was when it became the primary, as a timestamp, or null if unknown. */
  readonly dataAt: string | null;
  /** The estimated length of the period whose writes are missing, or null if unknown. */
  readonly missingMs: number | null;
  readonly text: string;
  readonly todo: string;
}

export interface SnapshotRow {
  /** The snapshot's ID, which is the same on every host, such as '20261226T165820.123Z'. */
  readonly id: string;
  /** The snapshot's label, or '' if it has none. */
  readonly label: string;
  /** When the snapshot was taken, in ISO 8601 by the clock of the host that took it. */
  readonly at: string;
  /**
   * Why the snapshot is kept: 'manual', 'before-update', 'before-rollback', 'recent', 'hourly', 'daily', 'latest' or
   * 'replication'.
   */
  readonly reason: string;
  readonly hosts: readonly string[];
}

export interface SnapshotsAnswer {
  readonly name: string;
  /** The snapshots, oldest first. */
  readonly snapshots: readonly SnapshotRow[];
  /** The hosts that did not respond, whose snapshots are not listed. */
  readonly unreachable: readonly UnheardHost[];
}

export interface SnapshotAnswer {
  readonly name: string;
  /** The snapshot, with the hosts on which it was taken or deleted. Omitted in a dry run of taking a snapshot. */
  readonly snapshot?: SnapshotRow;
  /** After a deletion, the hosts that may still have the snapshot. */
  readonly unreachable?: readonly UnheardHost[];
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface RollbackAnswer {
  readonly name: string;
  /** The storage's primary host. */
  readonly host: string;
  readonly snapshot: SnapshotRow;
  /** The ID of the snapshot that contains the replaced data. Omitted in a dry run. */
  readonly undo?: string;
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface ConvertAnswer {
  readonly name: string;
  /** The storage's primary host. */
  readonly host: string;
  /** The target replication method: 'snapshots' or 'rsync'. */
  readonly method: string;
  /** Whether the method was changed. False in a dry run, or if the storage already uses that method. */
  readonly isChanged: boolean;
  /**
   * The name of the directory to which the files from before the conversion were moved on `host`. Omitted if there were
   * no files.
   */
  readonly aside?: string;
  /** With `dryRun`, one line for each action that would be taken. Omitted if there is nothing to do. */
  readonly plan?: readonly string[];
}

export interface StorageMoveAnswer {
  readonly name: string;
  readonly host: string;
  /** The previous and the new directory, with symbolic links resolved. */
  readonly from: string;
  readonly to: string;
  /** The name under which the previous files are quarantined. Omitted in a dry run. */
  readonly aside?: string;
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface StorageCopyAnswer {
  readonly name: string;
  readonly host: string;
  /** Like the next two paths, this is relative to the storage. */
  readonly from: string;
  readonly to: string;
  /** Where the previous data of `to` is now, if there was any. */
  readonly kept?: string;
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

/** Response of `storage discard` and `storage restore`. */
export interface DiscardAnswer {
  readonly host: string;
  readonly name: string;
  readonly aside: string;
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface FileEntry {
  readonly name: string;
  readonly type: 'file' | 'directory' | 'link' | 'other';
  readonly bytes: number;
  /** The permissions in octal, such as '644'. */
  readonly mode: string;
  /** The numeric owner, as 'UID:GID'. */
  readonly owner: string;
  /** The modification time in ISO 8601. */
  readonly modifiedAt: string;
  /** The target of a symbolic link. */
  readonly target?: string;
}

export interface FilesAnswer {
  readonly host: string;
  /** The entries, sorted by name. */
  readonly entries: readonly FileEntry[];
  /** Whether the directory has more entries than the 10,000 that are listed. */
  readonly isCut: boolean;
}

export interface FileChunk {
  /**
   * The next part of the file or archive, in base64.
   * @contentEncoding base64
   */
  readonly bytes: string;
}

export interface ReadAnswer {
  readonly host: string;
  /** The number of bytes that were sent. */
  readonly bytes: number;
}

export interface CloneAnswer {
  /** The name of the scratch project and of its storage. */
  readonly project: string;
  readonly host: string;
  readonly path: string;
  readonly services: readonly string[];
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}

export interface ReplicaDifference {
  /** The name under which the replica was quarantined. */
  readonly aside: string;
  /** The first few paths that differ, and the number of all of them. */
  readonly files: readonly string[];
  readonly count: number;
}

export interface VerifiedReplica {
  readonly storage: string;
  /** The standby, or null if the storage has no primary or no standby. */
  readonly host: string | null;
  /** `repaired`: the replica differed, and its replacement is identical. `differs`: it is not repaired yet. */
  readonly result: 'identical' | 'repaired' | 'differs' | 'unverified';
  /** With rsync, the number of entries that were not compared because the primary has changed them since the replica's version. */
  readonly skipped: number;
  readonly difference?: ReplicaDifference | undefined;
  /** Why the replica was not verified or not repaired. */
  readonly reason?: string;
}

export interface VerifyAnswer {
  readonly replicas: readonly VerifiedReplica[];
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
}
