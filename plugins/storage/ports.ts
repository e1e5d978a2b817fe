/** The storage plugin's needs of the daemon: other hosts' facts, streams to them, and a pause of the workload. */
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';

/** Messages in both directions between two members, in order; encrypted and proven by whoever provides it. */
export interface StorageStream {
  /** Resolves when there is room for more. Rejects when the other side is gone. */
  send(message: Uint8Array): Promise<void>;
  readonly messages: AsyncIterable<Uint8Array>;
  /** No more messages from us; what was sent arrives. */
  close(): Promise<void>;
  abort(reason: string): void;
  readonly ended: AbortSignal;
}

export interface StoragePorts {
  /** Directories of this installation that no storage may be in, or hold. */
  readonly reserved: readonly string[];
  /** Why the container engine would not see file systems that this process mounts; null: it would. */
  readonly mountProblem: string | null;
  /** Rejects when the host cannot be reached. */
  open(host: HostId, signal: AbortSignal): Promise<StorageStream>;
  /** One handler; `from` is proven. */
  serve(handle: (from: HostId, stream: StorageStream) => Promise<void>): void;
  /** Topic 'storage' of every host of the environment. `ageMs`: since anything was heard of the host. */
  facts(): readonly { readonly host: HostId; readonly ageMs: number; readonly fact: StorageFact }[];
  /** Number of the newest use by other hosts that any member knows of; 0: none. See `uses.ts`. */
  usedElsewhere(storage: ObjectId): number;
  /** Another host is known to have held its lease so many milliseconds ago, whatever its daemon says; null: none is. */
  heldAgoMs(storage: ObjectId): number | null;
  /** A directory was made anew: what runs under the lease has the one that is gone, and is started again. */
  restart(storage: ObjectId): void;
  /** Stops the services under the lease, runs `work`, and starts them again, also if it fails. Rejects if the lease is not held here. */
  whileStopped<T>(storage: ObjectId, work: () => Promise<T>): Promise<T>;
  /**
   * Stops everything under the lease for at most `maxMs`, by freezing it; it goes on by itself then, whatever becomes of
   * this process. Resolves to the function that ends it sooner, which says whether it lasted until then; null when it
   * cannot be done.
   */
  pause(storage: ObjectId, maxMs: number): Promise<(() => Promise<boolean>) | null>;
}
