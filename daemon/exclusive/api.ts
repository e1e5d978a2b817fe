/** Leases as operations and planning see them; `exclusive/link.ts` implements this over the guard's socket. */
import type { LeaseFact } from '../../crdt/facts/lease-fact.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { GuardCommand, GuardReply, GuardStatus } from '../lease/guard-api.ts';

export interface LeaseApi {
  /** Newest of this host's guard; null: it is not connected. Cheap. */
  status(): GuardStatus | null;
  /** Asked now: nothing in it is older than the question. Rejects GUARD_UNREACHABLE. */
  look(signal: AbortSignal): Promise<GuardStatus>;
  /** Rejects GUARD_UNREACHABLE; refusals are answers. */
  command(command: GuardCommand, signal: AbortSignal): Promise<GuardReply>;
  /** This host goes down soon: for so long it acquires nothing. `isShutdown`: a failed handover restarts no container either. */
  abstain(forMs: number, isShutdown?: boolean): void;
  /** Freezes, starts and kills for real in a gate of its own. */
  testGate(signal: AbortSignal): Promise<GuardReply>;
  /** The lease facts of all hosts, by owner. */
  facts(): readonly { readonly owner: NodeId; readonly ageMs: number; readonly fact: LeaseFact }[];
  /** Fires after `status()` has changed; returns unsubscribe. */
  onChange(handle: () => void): () => void;
}
