/** Shapes of the answers about storage: types only, shared with the client's views. A contract: add fields, never change one. */
import type { UnheardHost } from '../unheard-host.ts';

/** Set aside beside a path, because it was in the way or because nobody else may have it. Stays until somebody discards it. */
export interface AsideRow {
  readonly name: string;
  /** ISO 8601, by the clock of its host. */
  readonly at: string;
  /** Null: not counted yet. */
  readonly bytes: number | null;
}

export interface StorageCopyRow {
  readonly host: string;
  /** False: what is said here it said before it died. */
  readonly isAlive: boolean;
  /** 'active', 'replica', 'absent', 'failed'; 'unknown': it has said nothing. */
  readonly state: string;
  readonly epoch: number;
  readonly version: number;
  /** Age of the oldest write that the copy lacks, as its host last said; 0: nothing is known to be missing; null: not known. */
  readonly lagMs: number | null;
  /** This host may take over. */
  readonly isInSync: boolean;
  readonly bytes: number;
  /** Since it said so; null: never. */
  readonly ageMs: number | null;
  /** Why it could not be copied; null: it could. */
  readonly reason: string | null;
  /** There is something under the path, or a whole copy beside it; null: it does not say. */
  readonly hasFiles: boolean | null;
  /** Of all hosts the highest ran on it last; 0: never. */
  readonly use: number;
  /** Files remain under the path of a storage that was removed. Absent: there are none, or the host does not say. */
  readonly isLeft?: true;
  /** Describes a long copy that is in progress. Absent: there is none. */
  readonly progress?: string;
  /** Newest first. */
  readonly asides: readonly AsideRow[];
}

export interface StorageRow {
  /** Of storage that is wanted no more its path. */
  readonly name: string;
  /** '': it is wanted no more, and some of it was set aside, or stays where it was. */
  readonly id: string;
  readonly driver: string;
  readonly role: string;
  readonly path: string;
  /** All hosts see the same directory. */
  readonly shared: boolean;
  /** 'storage dbdata'; null: it is not exclusive. */
  readonly lease: string | null;
  /** Host that holds it; null: nobody that this host knows of. */
  readonly active: string | null;
  /** Of the holder; 0: never held. */
  readonly epoch: number;
  /** Names of the services that use it. */
  readonly services: readonly string[];
  /** Hosts of its role, by name. */
  readonly hosts: readonly StorageCopyRow[];
  /** 'snapshots' or 'rsync'. Absent: it is not replicated, or has never been active. */
  readonly method?: string;
  /** Absent: no host has writes that the last failover left behind. */
  readonly lostWrites?: LostWrites;
}

export interface LostWrites {
  /** The previous primary, which has the writes. */
  readonly host: string;
  /** Holds the data of that host; null until the host has returned. */
  readonly aside: string | null;
  /** When the failover happened, ISO 8601. */
  readonly at: string;
  /** The storage continued with the data of this time; null: not known. */
  readonly dataAt: string | null;
  /** An estimate of the period whose writes are missing; null: not known. */
  readonly missingMs: number | null;
  readonly text: string;
  readonly todo: string;
}

export interface SnapshotRow {
  /** The same on every host: '20261226T165820.123Z'. */
  readonly id: string;
  /** '' if it has none. */
  readonly label: string;
  /** ISO 8601, by the clock of the host that took it. */
  readonly at: string;
  /** Why it is kept: 'manual', 'before-update', 'before-rollback', 'hourly', 'daily', 'latest' or 'replication'. */
  readonly reason: string;
  readonly hosts: readonly string[];
}

export interface SnapshotsAnswer {
  readonly name: string;
  /** Oldest first. */
  readonly snapshots: readonly SnapshotRow[];
  /** Hosts whose snapshots are not listed. */
  readonly unreachable: readonly UnheardHost[];
}

export interface SnapshotAnswer {
  readonly name: string;
  /** With the hosts on which it was taken or deleted. Absent in the dry run of taking one. */
  readonly snapshot?: SnapshotRow;
  /** After a deletion: hosts that may still have the snapshot. */
  readonly unreachable?: readonly UnheardHost[];
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}

export interface RollbackAnswer {
  readonly name: string;
  /** The primary. */
  readonly host: string;
  readonly snapshot: SnapshotRow;
  /** ID of the snapshot that holds the replaced data. Absent in a dry run. */
  readonly undo?: string;
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}

export interface ConvertAnswer {
  readonly name: string;
  /** The primary. */
  readonly host: string;
  /** 'snapshots' or 'rsync'. */
  readonly method: string;
  /** False in a dry run, and if the storage already uses the method. */
  readonly isChanged: boolean;
  /** Holds the previous files on `host`. Absent: there were none. */
  readonly aside?: string;
  /** With `dryRun`: what would be done, one line each. Absent: nothing. */
  readonly plan?: readonly string[];
}

/** Of `restore`, too. */
export interface DiscardAnswer {
  readonly host: string;
  readonly name: string;
  readonly aside: string;
  /** With `dryRun`: what would be done, one line each. */
  readonly plan?: readonly string[];
}
