/** The interface that both replication methods implement: `btrfs/` with snapshots, and `rsync/` with plain directories. */
import type { HostId } from '../../crdt/ids.ts';
import type { ReplicationMethod } from '../../crdt/facts/storage-fact.ts';
import type { PluginContext } from '../api.ts';
import type { Changes } from './btrfs/changes.ts';
import type { Layout } from './layout.ts';
import type { StoragePorts, StorageStream } from './ports.ts';
import type { Recognition } from './recognition.ts';
import type { Active, Standing } from './standing.ts';
import type { CopyRequest } from './wire.ts';

/** Shared by all storage of this host. */
export interface HostParts {
  readonly context: PluginContext;
  readonly ports: StoragePorts;
  /** The program through which rsync reaches the other host. */
  readonly relay: string;
  /** A directory for named pipes. */
  readonly pipes: string;
  readonly changes: Changes;
  /** Why no storage of this host can use snapshots; null if it can. */
  readonly hostProblem: () => string | null;
}

export interface StorageParts extends HostParts {
  readonly layout: Layout;
  readonly standing: Standing;
  /** Runs `work` with the storage's lock held. */
  readonly alone: <T>(work: () => Promise<T>) => Promise<T>;
  /** Aborted when the storage is no longer managed. */
  readonly stopped: AbortSignal;
}

export interface IncomingRequest {
  readonly from: HostId;
  readonly request: CopyRequest;
  readonly stream: StorageStream;
  /** The messages after the request. */
  readonly messages: AsyncIterator<Uint8Array>;
}

/** The caller holds the storage's lock, except for `serve` and `stop`. Methods update `standing.state` and save it. */
export interface Replicator {
  readonly method: ReplicationMethod;
  readonly recognition: Recognition;
  /** Puts the newest local data at the path, as the primary of `epoch`. */
  promote(epoch: number): Promise<void>;
  /** On the primary: gives new writes a version. */
  poll(): Promise<void>;
  /** On the primary: sends data to a standby. */
  serve(incoming: IncomingRequest): Promise<void>;
  /** On the primary: replaces the data with data that was set aside. */
  restore(aside: string): Promise<void>;
  /** Makes way for the primary of `epoch`. False: that host lacks some of the local data, which was set aside. */
  demote(epoch: number): Promise<boolean>;
  /** On a standby: updates the replica. `isLast`: the primary has stopped its services for a move. */
  pull(active: Active, isLast: boolean, signal: AbortSignal): Promise<void>;
  /** On a standby: sets the replica aside under `name`, which leaves this host without one. */
  setReplicaAside(name: string): Promise<void>;
  /** True while `pull` only waits for the primary to have new data. */
  readonly isWaiting: boolean;
  stop(): Promise<void>;
}
