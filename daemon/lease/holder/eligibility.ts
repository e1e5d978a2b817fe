/**
 * Decides whether this host is eligible to acquire a lease, and with which timing profile, and gives the reason if it
 * is not.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Gate } from './gate.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { ReleaseKind } from './handover-state.ts';
import type { LeaseName } from '../model.ts';
import { profiles } from '../profiles.ts';
import type { Profile } from '../profiles.ts';
import type { Shared } from '../shared.ts';
import type { EventContext } from '../event-context.ts';

/** How long this host waits before reacquiring a lease that it gave up, by reason. */
const holdOffMs = Object.freeze({ handover: 5_000, release: 15_000, 'start-failed': 900_000 });

/** The view of a lease that the eligibility check needs. */
export interface EligibilityHost {
  readonly name: LeaseName;
  readonly desired: LeaseDesired | null;
  readonly isByCommand: boolean;
  readonly gate: Gate;
  /** Whether the gate is closed and contains no processes. */
  readonly isGateEmpty: boolean;
  /** Whether the gate still contains processes that are no longer allowed to run. */
  readonly isOusted: boolean;
}

export class Eligibility {
  readonly #host: EligibilityHost;
  readonly #shared: Shared;
  /** True if the configured profile needs a longer exclusion period than the voters allow. */
  #isTooLong = false;
  #untilMs = 0;
  #why = '';

  constructor(host: EligibilityHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  /** Returns the reason why this host may not acquire the lease, or '' if it may. */
  whyNot(): string {
    const { desired, gate } = this.#host;
    const shared = this.#shared;
    if (!desired) return 'the lease is not configured on this host';
    if (shared.desired?.isWitness) return 'this host is a witness';
    if (!desired.candidates.includes(shared.self)) return 'this host is no candidate';
    if (!desired.mayAcquire) return desired.why === '' ? 'this host is not eligible' : desired.why;
    if (this.isFrozen) return 'frozen';
    if (this.#isUseless(desired)) return 'its daemon is not running';
    if (this.#untilMs > 0) return this.#why;
    if (this.#isTooLong && gate.hasGate)
      return `the ${desired.profile} profile needs voters that allow a lease duration of ${profiles[desired.profile].exclusionMs} ms`;
    if (gate.state === 'failed') return "the processes in the lease's cgroup could not be killed";
    return '';
  }

  /**
   * Whether acquiring the lease would be pointless because the daemon is down. On its own, a guard can thaw a frozen
   * workload but cannot start one, and a workload that is being killed cannot be thawed. A lease without a workload is
   * used only by the daemon.
   */
  #isUseless({ gate, onDaemonDown }: LeaseDesired): boolean {
    if (this.#shared.isDaemonHere || this.#host.isByCommand) return false;
    if (gate === null) return onDaemonDown === 'move';
    const { isGateEmpty, isOusted, gate: found } = this.#host;
    return isGateEmpty || isOusted || found.onLoss === 'stop';
  }

  /**
   * Whether the lease is frozen. Freezing an environment or host does not affect leases that a client requests
   * explicitly.
   */
  get isFrozen(): boolean {
    const { desired, isByCommand } = this.#host;
    const isAllFrozen = this.#shared.desired?.isFrozen === true && !isByCommand;
    return isAllFrozen || desired?.isFrozen === true;
  }

  /** Returns the other candidate hosts in order of preference. */
  others(): readonly HostId[] {
    return this.#host.desired?.candidates.filter((host) => host !== this.#shared.self) ?? [];
  }

  /**
   * Returns the configured profile if the voters allow its exclusion period, and otherwise the longest profile that
   * fits. That fallback is used only for leases that are already held or have no gate (so that the planner can raise
   * the limit). Other leases are not acquired until their profile fits.
   */
  profileOf(desired: LeaseDesired): Profile {
    const ttlMsMax = this.#shared.electorate?.ttlMsMax ?? Infinity;
    let profile = profiles[desired.profile];
    this.#isTooLong = profile.exclusionMs > ttlMsMax;
    if (this.#isTooLong) {
      profile = profiles.fast;
      for (const each of [profiles.wan, profiles.fenced])
        if (each.exclusionMs <= ttlMsMax) profile = each;
    }
    return profile;
  }

  // ---- Backoff
  // ------------------------------------------------------------------------------------------------------------

  /** Starts a backoff after this host gave up the lease, so that it does not reacquire it immediately. */
  onReleased(kind: ReleaseKind, why: string, turn: EventContext): void {
    if (kind === 'handover')
      this.#holdOff(holdOffMs.handover, 'this host recently handed the lease over', turn);
    // A lease acquired by command needs no backoff, because it is only reacquired on request.
    if (kind === 'release' && !this.#host.isByCommand)
      this.#holdOff(holdOffMs.release, 'released', turn);
    if (kind === 'start-failed')
      this.#holdOff(holdOffMs['start-failed'], `it did not start here: ${why}`, turn);
  }

  #holdOff(forMs: number, why: string, turn: EventContext): void {
    this.#untilMs = turn.authorityMs + forMs;
    this.#why = why;
  }

  /** Ends the backoff if the lease's desired state has changed. */
  onDesiredChange(before: LeaseDesired, desired: LeaseDesired): void {
    if (this.#why !== '' && isChanged(before, desired)) this.endHoldOff();
  }

  endHoldOff(): void {
    this.#shared.watchDue.push(this.#host.name);
    this.#untilMs = 0;
    this.#why = '';
  }

  nextMs(): number {
    return this.#untilMs > 0 ? this.#untilMs : Infinity;
  }
}

function isChanged(a: LeaseDesired, b: LeaseDesired): boolean {
  return (
    a.mayAcquire !== b.mayAcquire ||
    a.why !== b.why ||
    a.wish !== b.wish ||
    a.gate !== b.gate ||
    a.candidates.length !== b.candidates.length ||
    a.candidates.some((host, index) => host !== b.candidates[index])
  );
}
