/** The interface that both replication methods implement: `btrfs/` with snapshots, and `rsync/` with plain directories. */
import type { HostId } from '../../../crdt/ids.ts';
import type { ReplicationMethod } from '../../../crdt/facts/storage-fact.ts';
import type { PluginContext } from '../../api.ts';
import type { Changes } from './btrfs/changes.ts';
import type { Layout } from './layout.ts';
import type { StoragePorts, StorageStream } from './ports.ts';
import type { DirectoryIdentity } from './directory-identity.ts';
import type { Active, StorageStatus } from './storage-status.ts';
import type { CopyRequest } from './wire.ts';
import type { Pipes } from './btrfs/pipes.ts';
import type { Streams } from './btrfs/streams.ts';
import type { Flushes } from './btrfs/flushes.ts';

export interface HostParts {
  readonly context: PluginContext;
  readonly ports: StoragePorts;
  /** The path of the script that rsync uses as its remote shell to reach the other host. */
  readonly relay: string;
  readonly pipes: Pipes;
  readonly streams: Streams;
  readonly flushes: Flushes;
  readonly changes: Changes;
  /** Returns why this host cannot use snapshots for any storage, or null if it can. */
  readonly hostProblem: () => string | null;
}

export interface StorageParts extends HostParts {
  readonly layout: Layout;
  readonly status: StorageStatus;
  /** Runs `work` with the storage's lock held. */
  readonly alone: <T>(work: () => Promise<T>) => Promise<T>;
  readonly stopped: AbortSignal;
}

export interface IncomingRequest {
  readonly from: HostId;
  readonly request: CopyRequest;
  readonly stream: StorageStream;
  /** The messages after the request. */
  readonly messages: AsyncIterator<Uint8Array>;
}

/** Where the replaced data is kept: the label of a snapshot, or the name of quarantined data. Empty if there was none. */
export interface KeptData {
  readonly snapshot?: string;
  readonly quarantined?: string;
}

/**
 * A replication method. The caller must hold the storage's lock, except for `serve` and `stop`. Methods update
 * `status.state` and save it.
 */
export interface Replicator {
  readonly method: ReplicationMethod;
  readonly identity: DirectoryIdentity;
  /** Makes this host the primary under the given lease epoch, and puts its newest data at the storage's path. */
  promote(epoch: number): Promise<void>;
  /** On the primary: assigns a new version if there have been writes. With `isFinal`, even if none is due yet. */
  poll(isFinal?: boolean): Promise<void>;
  /** On the primary: sends data to a standby. */
  serve(incoming: IncomingRequest): Promise<void>;
  /** On the primary: replaces the data with quarantined data. */
  restore(quarantined: string): Promise<void>;
  /**
   * Makes this host stop being the primary, in favor of the host that took over with this lease epoch. Returns false if
   * that host lacks some of the local data, which is then quarantined.
   */
  demote(epoch: number): Promise<boolean>;
  /** On a standby: updates the replica. */
  pull(active: Active, kind: PullKind, signal: AbortSignal): Promise<void>;
  /** On a standby: quarantines the replica under `name`, which leaves this host without one. */
  setReplicaAside(name: string): Promise<void>;
  /** True while `pull` is only waiting for the primary to have new data. */
  readonly isWaiting: boolean;
  stop(): Promise<void>;
}

/**
 * `routine` gets the primary's next version. `fresh` first makes a primary with btrfs take a snapshot. `final` gets
 * every write for a move, when the primary has stopped writing.
 */
export type PullKind = 'routine' | 'fresh' | 'final';
