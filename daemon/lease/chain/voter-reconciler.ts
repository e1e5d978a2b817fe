/**
 * Passes the desired voters and the maximum exclusion period that leases need to the voter chain, on one host at a
 * time.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardDesired } from '../guard-api.ts';
import type { Instant } from '../model.ts';
import { profiles } from '../profiles.ts';

export interface VoterReconcilerPorts {
  /** Whether this host holds the environment's planner lease. Also true if there is no such lease. */
  isPlanner(env: string): boolean;
  /** The maximum exclusion period of the active voter configuration, or null if none is known. */
  ttlMsMax(): number | null;
  /** Sets the desired voters, or null to leave them unchanged. */
  want(voters: readonly HostId[] | null, now: Instant): void;
  wantTtlMsMax(ttlMsMax: number | null, now: Instant): void;
}

export class VoterReconciler {
  readonly #ports: VoterReconcilerPorts;
  #isDriver = false;
  /** The desired state that was last passed to the voter chain. */
  #driven: GuardDesired | null = null;

  constructor(ports: VoterReconcilerPorts) {
    this.#ports = ports;
  }

  /** Makes the next `drive` call resend the desired state. Called after the voters have changed. */
  again(): void {
    this.#driven = null;
  }

  /**
   * Only the holder of the environment's planner lease proposes voter changes, which keeps competing proposals rare.
   */
  drive(desired: GuardDesired | null, now: Instant): void {
    const ports = this.#ports;
    if (!desired || ports.ttlMsMax() === null) return;
    const isDriver = ports.isPlanner(desired.env);
    if (isDriver === this.#isDriver && this.#driven === desired) return;
    this.#isDriver = isDriver;
    this.#driven = desired;
    ports.want(isDriver ? desired.votersWanted : null, now);
    const needMs = Math.max(...desired.leases.map((each) => profiles[each.profile].exclusionMs), 0);
    // Read this only after `want`, which may already have activated a new configuration.
    const isShort = (ports.ttlMsMax() ?? 0) < needMs;
    ports.wantTtlMsMax(isDriver && isShort ? needMs : null, now);
  }
}
