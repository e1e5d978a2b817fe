/**
 * The interface through which API operations and planning use leases. `exclusive/link.ts` implements it by talking to
 * the guard process, which holds this host's leases.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { GuardCommand, GuardReply, GuardStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { LeaseFact } from './facts.ts';

export interface YieldTerms {
  readonly forMs: number;
  /** The leases that this host is about to give up. */
  readonly leases: readonly LeaseName[];
  /** Whether any service manager is shutting the machine down. */
  readonly isHostStopping: boolean;
  /** Whether systemd is. A lease's containers are then not restarted if its handover fails. */
  readonly isShutdown: boolean;
}

export interface LeaseApi {
  /** Returns the latest cached status of this host's guard, or null if it is not connected. */
  status(): GuardStatus | null;
  /** Requests a fresh status from the guard. Rejects with GUARD_UNREACHABLE. */
  look(signal: AbortSignal): Promise<GuardStatus>;
  /** Sends a command to the guard. Rejects only with GUARD_UNREACHABLE; a refused command resolves with an error reply. */
  command(command: GuardCommand, signal: AbortSignal): Promise<GuardReply>;
  /** Stops this host from acquiring leases because it is about to go down. Null ends that. */
  abstain(terms: YieldTerms | null): void;
  /** Returns when this host acquires leases again, or null if it is not abstaining or is really shutting down. */
  yieldsUntilWallMs(): number | null;
  /**
   * Checks that this host can freeze, start and kill a real process in a temporary cgroup, as it must for exclusive
   * services.
   */
  testGate(signal: AbortSignal): Promise<GuardReply>;
  facts(): readonly { readonly owner: NodeId; readonly ageMs: number; readonly fact: LeaseFact }[];
  onChange(handle: () => void): () => void;
}
