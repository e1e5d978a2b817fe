/** The lease interface used by operations and planning. `exclusive/link.ts` implements it over the guard's socket. */
import type { LeaseFact } from '../../crdt/facts/lease-fact.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { GuardCommand, GuardReply, GuardStatus } from '../lease/guard-api.ts';

export interface LeaseApi {
  /** Returns the latest cached status of this host's guard, or null if it is not connected. */
  status(): GuardStatus | null;
  /** Requests a fresh status from the guard. Rejects with GUARD_UNREACHABLE. */
  look(signal: AbortSignal): Promise<GuardStatus>;
  /**
   * Sends a command to the guard. Rejects only with GUARD_UNREACHABLE; a refused command resolves with an error reply.
   */
  command(command: GuardCommand, signal: AbortSignal): Promise<GuardReply>;
  /**
   * Stops this host from acquiring leases for the given time because it is about to go down. With `isShutdown`, a
   * failed handover does not restart containers either.
   */
  abstain(forMs: number, isShutdown?: boolean): void;
  /** Tests freezing, starting and killing a real process in a scratch gate. */
  testGate(signal: AbortSignal): Promise<GuardReply>;
  /** Returns the lease status facts of all hosts, each with the host that published it. */
  facts(): readonly { readonly owner: NodeId; readonly ageMs: number; readonly fact: LeaseFact }[];
  /** Registers a callback for changes of `status()`, and returns a function that unsubscribes it. */
  onChange(handle: () => void): () => void;
}
