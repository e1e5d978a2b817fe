/** What the choice of standbys needs to know from the status that hosts publish. */
import type { HostId } from '../../../crdt/ids.ts';
import type { Storage } from '../../../crdt/objects.ts';

/** What one host has of a storage. */
export interface CopyReport {
  /** Whether it is or was a primary, and has not become a standby since. It may have writes that no other host has. */
  readonly isPrimary: boolean;
  /** Whether it has a complete replica, however old. */
  readonly isComplete: boolean;
  /** Whether it could take over now. */
  readonly isReady: boolean;
  /** Whether it has files at the path or a replica. */
  readonly hasFiles: boolean;
  readonly hasFailed: boolean;
  readonly isDiskFull: boolean;
}

export interface StorageReport {
  readonly holder: HostId | null;
  /** The hosts that manage the storage. */
  readonly copies: ReadonlyMap<HostId, CopyReport>;
  /** The hosts whose copies the voters list as current. */
  readonly current: readonly HostId[];
  /** The hosts that have kept files or a replica at its path without managing it. */
  readonly kept: readonly HostId[];
  /** The disk space that one more copy needs. */
  readonly bytes: number;
}

export interface ReplicaReports {
  of(storage: Storage): StorageReport;
  /** Returns the space for a copy of the storage, or null if the host has not reported its disks. */
  freeBytes(host: HostId, storage: Storage): number | null;
}
