/**
 * The interfaces through which the protocol core accesses time, randomness, the network and the disk.
 *
 * The core (membership, replication, plan, node) is synchronous: a handler runs to completion and performs its effects
 * through these ports. Production implementations are in `net/`, `store/` and `clock.ts`, and the simulator's are in
 * `test/sim/`. The same conformance suite tests both.
 */
import type { NodeId } from '../../crdt/ids.ts';

export interface Timer {
  /** Cancels the timer so that it never fires. Safe to call more than once. */
  cancel(): void;
  /** Lets the process exit although the timer is pending. */
  unref?(): void;
}

/**
 * The core's only source of time. `monotonicMs` never goes backward, while `wallMs` may jump (after an NTP correction
 * or a VM resume).
 */
export interface Clock {
  monotonicMs(): number;
  wallMs(): number;
  /** Calls `fire` once, no earlier than `delayMs` from now and possibly much later. */
  setTimer(delayMs: number, fire: () => void): Timer;
}

/** A source of randomness. Each consumer has its own stream, and simulated nodes never share one. */
export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number;
  /** Returns random bytes, which are cryptographically secure in production and seeded in the simulator. */
  bytes(count: number): Uint8Array;
}

/**
 * Best-effort messaging between members. Frames may be lost, duplicated, delayed or reordered, and calls never throw or
 * block. The implementation drops and counts frames larger than `config.frameBytesMax`.
 */
export interface Network {
  send(to: NodeId, frame: Uint8Array): void;
  /** Calls `onResponse` if the peer's operating system responds, as it does while the daemon is stalled or stopped. */
  probeMachine?(peer: NodeId, onResponse: () => void): void;
  /** Sets the single handler for incoming frames. The handler receives a copy that it may keep. */
  onFrame(handle: (from: NodeId, frame: Uint8Array) => void): void;
  /** Lists the peers that a frame sent now could reach. The order is unspecified, so sort the list before use. */
  connected(): readonly NodeId[];
  /** Sets the handler that is called after `connected()` changes. A quick reconnect may trigger it once or twice. */
  onPeer(handle: (peer: NodeId, isConnected: boolean) => void): void;
}

/** Describes damage found when a log or file was opened. The intact part is still usable. */
export interface Damage {
  readonly name: string;
  readonly kind: 'torn-tail' | 'corrupt' | 'missing';
  /** The path to which the damaged bytes were moved, or null if they were discarded. */
  readonly setAside: string | null;
  readonly detail: string;
}

/**
 * The daemon's durable storage. Reads are synchronous and happen at startup. A write calls back once its bytes are on
 * stable storage, or with an error (such as a full disk), in which case none of the record is kept. A crash may lose or
 * tear unsynced writes. `synced` is never called synchronously, and is called in write order for each log.
 */
export interface Storage {
  /** Returns all intact records, oldest first, and describes any damage that was truncated or quarantined. */
  readLog(log: string): { records: Uint8Array[]; damage: Damage | null };
  append(log: string, record: Uint8Array, synced: (error?: Error) => void): void;
  /**
   * Reads a file. `bytes` is null if it does not exist. If its checksum is wrong, the file is quarantined and `damage`
   * is set.
   */
  readFile(name: string): { bytes: Uint8Array | null; damage: Damage | null };
  /** Atomically replaces a file. If writes overlap, the latest one wins. */
  writeFile(name: string, bytes: Uint8Array, synced: (error?: Error) => void): void;
}

/** Synchronous Ed25519 and SHA-256. The simulator may substitute a cheaper signature scheme with the same sizes. */
export interface Crypto {
  /** Returns the 32-byte SHA-256 digest. */
  sha256(bytes: Uint8Array): Uint8Array;
  /** Derives a key pair from a 32-byte seed. */
  keyPair(seed: Uint8Array): KeyPair;
  /** Verifies a signature. Returns false for a malformed key or signature instead of throwing. */
  verify(publicKey: Uint8Array, bytes: Uint8Array, signature: Uint8Array): boolean;
}

export interface KeyPair {
  /** The 32-byte Ed25519 public key. */
  readonly publicKey: Uint8Array;
  /** Returns a deterministic 64-byte signature. */
  sign(bytes: Uint8Array): Uint8Array;
}

/** A structured logger. `event` is a constant such as 'replication.parked', and `values` must not contain secrets. */
export interface Log {
  debug(event: string, values?: Record<string, unknown>): void;
  info(event: string, values?: Record<string, unknown>): void;
  warn(event: string, values?: Record<string, unknown>): void;
  error(event: string, values?: Record<string, unknown>): void;
  /**
   * Sets the single listener for everything above `debug`, which first gets the latest events that no listener has seen.
   * Returns a function that removes it. Only the daemon's root logger has this method.
   */
  follow?(listener: (event: LoggedEvent) => void): () => void;
}

export interface LoggedEvent {
  readonly atMs: number;
  readonly level: 'info' | 'warn' | 'error';
  readonly event: string;
  /** Already redacted. */
  readonly values: Readonly<Record<string, unknown>>;
}
