/**
 * Requests the voter changes that the desired state calls for: the set of voters, and the longest lease duration that
 * they allow. Only one host does this at a time.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardDesired } from '../guard-api.ts';
import type { Instant } from '../model.ts';
import { profiles } from '../profiles.ts';

export interface VoterReconcilerPorts {
  /** Whether this host holds the environment's planner lease. Also true if there is no such lease. */
  isPlanner(env: string): boolean;
  /** The longest lease duration that the active voter configuration allows, or null if no configuration is known. */
  ttlMsMax(): number | null;
  /** Sets the desired voters, or null to leave them unchanged. */
  want(voters: readonly HostId[] | null, now: Instant): void;
  wantTtlMsMax(ttlMsMax: number | null, now: Instant): void;
}

export class VoterReconciler {
  readonly #ports: VoterReconcilerPorts;
  #isDriver = false;
  /** The desired state from which voter changes were last requested. */
  #driven: GuardDesired | null = null;

  constructor(ports: VoterReconcilerPorts) {
    this.#ports = ports;
  }

  /** Makes the next `drive` call request the desired voters again. Called after the voters have changed. */
  again(): void {
    this.#driven = null;
  }

  /** Only the holder of the environment's planner lease proposes voter changes, which keeps competing proposals rare. */
  drive(desired: GuardDesired | null, now: Instant): void {
    const ports = this.#ports;
    if (!desired || ports.ttlMsMax() === null) return;
    const isDriver = ports.isPlanner(desired.env);
    if (isDriver === this.#isDriver && this.#driven === desired) return;
    this.#isDriver = isDriver;
    this.#driven = desired;
    ports.want(isDriver ? desired.votersWanted : null, now);
    const needMs = Math.max(...desired.leases.map((each) => profiles[each.profile].exclusionMs), 0);
    // Read the allowed lease duration only after calling `want`, which may already have activated a new voter
    // configuration.
    const isShort = (ports.ttlMsMax() ?? 0) < needMs;
    ports.wantTtlMsMax(isDriver && isShort ? needMs : null, now);
  }
}
