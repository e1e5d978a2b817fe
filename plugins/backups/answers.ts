import type { VerificationRow } from '../forks/service.ts';
/** The responses of the `repository` and `backup` commands. Times are in ISO 8601 format. */

/** The data in a backup. */
export interface BackupData {
  /** Differs between storages that had the same name at different times. */
  readonly storageId: string;
  /** The epoch and version that replication assigned. Both are 0 for storage that is not replicated. */
  readonly epoch: number;
  readonly version: number;
  /** The backup has every write up to this time. */
  readonly at: string;
  /** For storage of which each host has its own files, the first digits of that host's ID. Otherwise ''. */
  readonly host: string;
}

export interface BackupRow {
  /** The first 8 digits of the restic snapshot's ID. */
  readonly id: string;
  readonly repository: string;
  /** Null for a backup of the cluster itself. */
  readonly storage: string | null;
  readonly at: string;
  /** The ID of the cluster that made the backup. */
  readonly cluster: string;
  readonly env: string;
  /** Whether this environment of this cluster made the backup. */
  readonly isOwn: boolean;
  /** The owner and mode of the storage's directory, as UID:GID:MODE, or null if they were not recorded. */
  readonly root: string | null;
  /** Omitted for backups of the cluster, and for those of earlier releases. */
  readonly data?: BackupData;
}

export interface BackupList {
  /** The projects whose backups have been verified, or are to be. */
  readonly verifications?: readonly VerificationRow[];
  /** Newest first. */
  readonly backups: readonly BackupRow[];
  /** The repositories that could not be read. */
  readonly unreadable: readonly { readonly repository: string; readonly reason: string }[];
}

export interface BackupResult {
  readonly storage: string;
  readonly repository: string;
  readonly id: string;
  readonly host: string;
  /** What restic read. Only `live` can change during the backup. */
  readonly source: 'snapshot' | 'replica' | 'copy' | 'live';
  /** Omitted by hosts on earlier releases. */
  readonly data?: BackupData;
  readonly files: number;
  readonly bytes: number;
  readonly addedBytes: number;
  /** The number of older backups that the retention removed. */
  readonly expired: number;
  readonly warnings: readonly string[];
}

export interface ResumeResult {
  readonly storage: string;
  /** Set by a dry run. */
  readonly plan?: readonly string[];
}

export interface InitResult {
  readonly host: string;
  /** False if the repository already existed. */
  readonly isNew: boolean;
  readonly warnings: readonly string[];
}

/** What one host has at the location of a repository. */
export interface RepositoryPresence {
  readonly isPresent: boolean;
  /** The first 16 digits of restic's ID, or null if the host cannot open the repository. */
  readonly id: string | null;
}

/** `absent` means that the repository has not been created yet. */
export type PasswordTest = 'accepted' | 'rejected' | 'absent';

export interface CheckResult {
  readonly repository: string;
  readonly host: string;
  /** The share of the data that was read back. */
  readonly readPercent: number;
}

/** The state of something that runs on a schedule. */
export interface TaskStatus {
  readonly state: 'ok' | 'new' | 'running' | 'failed' | 'overdue';
  readonly lastGoodAt: string | null;
  /** Why the last attempt failed. */
  readonly error: string | null;
}

export interface StorageStatus extends TaskStatus {
  readonly name: string;
  readonly schedule: string;
  /** Whether backups read the live directory, because the storage has no snapshots. */
  readonly isLive: boolean;
  readonly nextAt: string | null;
  /** Set while backups wait for an operator to confirm the data. `state` is then `failed`, and `error` says why. */
  readonly isPaused?: true;
}

export interface RepositoryRow {
  readonly name: string;
  readonly url: string;
  readonly hasCluster: boolean;
  /** The storage that is backed up to it. */
  readonly storage: readonly StorageStatus[];
  readonly check: TaskStatus;
  /** The first 16 digits of restic's ID of the repository. Omitted until a host has opened it. */
  readonly id?: string;
  /** For a directory, the hosts that have it. */
  readonly hosts?: readonly string[];
  /** True if no host finds the repository at its location. */
  readonly isMissing?: boolean;
  readonly source: string;
}
