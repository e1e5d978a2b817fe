/**
 * What the storage plugin needs from the daemon: the status that other hosts have published, streams to those hosts,
 * and a way to pause services.
 */
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { ConfirmedCopy, StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Timers } from '../../timers.ts';

/** An ordered, bidirectional message stream between two cluster members. Its provider encrypts and authenticates it. */
export interface StorageStream {
  /** Sends a message and resolves when the stream can accept more. Rejects if the peer has disconnected. */
  send(message: Uint8Array): Promise<void>;
  readonly messages: AsyncIterable<Uint8Array>;
  /** Closes the sending side. Messages that were already sent are still delivered. */
  close(): Promise<void>;
  abort(reason: string): void;
  readonly ended: AbortSignal;
}

export interface HostStatus {
  readonly host: HostId;
  readonly ageMs: number;
  readonly fact: StorageFact;
}

export interface StoragePorts {
  /** Overrides how long a standby's request waits for a snapshot. */
  readonly snapshotWaitMs?: number | undefined;
  /** Trellis's own directories, which no storage may be inside or contain. */
  readonly reserved: readonly string[];
  /** Why the container engine would not see file systems that this process mounts, or null if it would. */
  readonly mountProblem: string | null;
  /** Opens a stream to a host. Rejects if the host is unreachable. */
  open(host: HostId, signal: AbortSignal): Promise<StorageStream>;
  /** Sets the single handler for incoming streams. `from` is authenticated. */
  serve(handle: (from: HostId, stream: StorageStream) => Promise<void>): void;
  /**
   * Returns the storage status that each host in the environment last published. `ageMs` is the time since the host was
   * last heard from, or the age of the status if the host's daemon has restarted since.
   */
  facts(): readonly HostStatus[];
  /** Calls `listener` when another host has published its status, until `timers` stop. */
  onFacts(timers: Timers, listener: () => void): void;
  /** Asks the other hosts for their current status. Hosts that do not respond or are leaving are left out. */
  askOthers(): Promise<readonly StorageFact[]>;
  /**
   * Returns the sequence number of the most recent known use of a storage on another host, or 0 if there is none. See
   * `uses.ts`.
   */
  usedElsewhere(storage: ObjectId): number;
  /**
   * Returns how many milliseconds ago another host was last known to hold the storage's lease, even if that host's
   * daemon is down. Null if no other host is known to have held it.
   */
  heldAgoMs(storage: ObjectId): number | null;
  /** Tells the guard that the storage is active in this epoch, and how far its standbys have got. */
  confirmCopies(storage: ObjectId, epoch: number, copies: readonly ConfirmedCopy[]): void;
  /** Whether the previous primary released the lease after confirming that this host has its last write. Never rejects. */
  hasLastWrite(storage: ObjectId): Promise<boolean>;
  /**
   * Restarts the services under a storage's lease after its directory was recreated, because they still have the old
   * one mounted.
   */
  restart(storage: ObjectId): void;
  /**
   * Stops the services under the lease, runs `work`, and starts them again even if it fails. Rejects if this host does
   * not hold the lease.
   */
  whileStopped<T>(storage: ObjectId, work: () => Promise<T>): Promise<T>;
  /**
   * Freezes all containers that use the storage's lease for at most `maxMs`. They resume automatically, even if this
   * process dies. Resolves to a function that resumes them early and reports whether they were still frozen, or to null
   * if freezing is not possible.
   */
  pause(storage: ObjectId, maxMs: number): Promise<(() => Promise<boolean>) | null>;
}
