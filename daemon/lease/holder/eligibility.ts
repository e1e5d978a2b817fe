/**
 * Decides whether this host is eligible to acquire a lease, and with which timing profile, and gives the reason if it
 * is not.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { Gate } from './gate.ts';
import type { LeaseDesired } from '../guard-api.ts';
import type { ReleaseKind } from './handover-state.ts';
import type { LeaseName } from '../model.ts';
import { profiles, type Profile } from '../profiles.ts';
import type { Shared } from '../shared.ts';
import type { EventContext } from '../event-context.ts';

/** How long this host waits before reacquiring a lease that it gave up, by reason. */
const holdOffMs = Object.freeze({ handover: 5_000, release: 15_000 });
/** After a failed start, the wait doubles between these bounds, because the cause may pass, as a full disk can. */
const startFailureMs = Object.freeze({ min: 30_000, max: 900_000 });

export interface EligibilityHost {
  readonly name: LeaseName;
  readonly desired: LeaseDesired | null;
  readonly isByCommand: boolean;
  readonly gate: Gate;
  readonly handovers: { readonly target: { readonly isDue: boolean } };
  /** Whether the lease's cgroup is frozen and contains no processes. */
  readonly isGateEmpty: boolean;
  /** Whether the lease's cgroup still contains processes that are no longer allowed to run. */
  readonly isOusted: boolean;
}

export class Eligibility {
  readonly #host: EligibilityHost;
  readonly #shared: Shared;
  /** True if the configured timing profile needs a longer lease duration than the voters allow. */
  #isTooLong = false;
  #untilMs = 0;
  #why = '';
  #releasedBy: ReleaseKind | null = null;
  #lastFailure = { untilMs: -Infinity, forMs: 0 };

  constructor(host: EligibilityHost, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  /** Returns the reason why this host may not acquire the lease, or '' if it may: now, or once its containers exist. */
  whyNot(when: 'now' | 'prepared' = 'now'): string {
    const { desired, gate } = this.#host;
    const shared = this.#shared;
    if (!desired) return 'the lease is not configured on this host';
    if (shared.desired?.isWitness) return 'this host is a witness';
    if (!desired.candidates.includes(shared.self))
      return desired.why || 'this host is no candidate';
    // A rollout can recreate the containers during a handover. Finishing that is faster than moving back.
    const mayPrepare = when === 'prepared' || this.#host.handovers.target.isDue;
    const isAllowed = desired.mayAcquire || (mayPrepare && desired.isPreparing === true);
    if (!isAllowed) return desired.why === '' ? 'this host is not eligible' : desired.why;
    if (this.isFrozen) return 'frozen';
    if (this.#isUseless(desired)) return 'its daemon is not running';
    if (this.#untilMs > 0) return this.#why;
    if (this.#isTooLong && gate.hasGate)
      return `the ${desired.profile} profile needs voters that allow a lease duration of ${profiles[desired.profile].exclusionMs} ms`;
    if (gate.state === 'failed') return "the processes in the lease's cgroup could not be killed";
    return '';
  }

  whyCode(): string {
    const { desired } = this.#host;
    if (desired?.isPreparing === true && this.whyNot('prepared') === '') return 'preparing';
    if (desired?.mayAcquire === false) return desired.whyCode ?? 'ineligible';
    return this.#untilMs > 0 && this.#releasedBy === 'start-failed' ? 'start-failed' : 'ineligible';
  }

  /**
   * Whether acquiring the lease would be pointless because the daemon is down. Without the daemon, the guard process
   * can only thaw a frozen workload; it cannot start one or bring back one that is being killed. A lease without a
   * workload is used only by the daemon.
   */
  #isUseless({ gate, onDaemonDown }: LeaseDesired): boolean {
    if (this.#shared.isDaemonHere || this.#host.isByCommand) return false;
    if (gate === null) return onDaemonDown === 'move';
    const { isGateEmpty, isOusted, gate: found } = this.#host;
    return isGateEmpty || isOusted || found.onLoss === 'stop';
  }

  /**
   * Whether an operator has frozen the lease, its environment or this host, which blocks acquiring it. Freezing an
   * environment or host does not affect leases that a client requests explicitly.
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
   * Returns the configured timing profile if the voters allow its lease duration, and otherwise the longest profile
   * that they allow. That fallback is used only for leases that are already held or have no workload, such as the
   * planner lease, whose holder can raise the limit. Other leases are not acquired until their profile is allowed.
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
    this.#releasedBy = kind;
    if (kind === 'handover')
      this.#holdOff(holdOffMs.handover, 'this host recently handed the lease over', turn);
    // A lease that a client requested needs no backoff, because this host never reacquires it automatically.
    if (kind === 'release' && !this.#host.isByCommand)
      this.#holdOff(holdOffMs.release, 'released', turn);
    if (kind !== 'start-failed') return;
    const { min, max } = startFailureMs;
    const isRepeated = turn.authorityMs < this.#lastFailure.untilMs + max;
    const forMs = isRepeated ? Math.min(max, 2 * this.#lastFailure.forMs) : min;
    this.#holdOff(forMs, `it did not start here: ${why}`, turn);
    this.#lastFailure = { untilMs: this.#untilMs, forMs };
  }

  #holdOff(forMs: number, why: string, turn: EventContext): void {
    this.#untilMs = turn.authorityMs + forMs;
    this.#why = why;
  }

  onDesiredChange(before: LeaseDesired, desired: LeaseDesired): void {
    // A handover itself changes the desired state, and its target may still be acquiring the lease.
    if (this.#releasedBy === 'handover') return;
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
