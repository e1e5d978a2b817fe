/**
 * Keeps a host from acquiring leases after `lease yield`. The host remains the last resort for a lease that no other
 * host can take over, unless the machine is really shutting down or the yield itself stopped the lease's services.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { GuardDesired, LeaseDesired } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { Clock } from '../base/ports.ts';
import type { YieldTerms } from './api.ts';
import type { HostLeaseFact } from './facts.ts';

/** How long a lease must have had neither a holder nor another candidate. Reports lag behind a handover. */
const lastResortMs = 3_000;

export class Abstention {
  readonly terms: YieldTerms;
  readonly untilWallMs: number;
  readonly #clock: Clock;
  readonly #untilMs: number;
  /** The leases that this host gave up, and that no other host has held since. */
  readonly #givenUp: Set<LeaseName>;
  readonly #strandedSinceMs = new Map<LeaseName, number>();

  constructor(terms: YieldTerms, clock: Clock, previous: Abstention | null) {
    this.terms = terms;
    this.untilWallMs = Math.round(clock.wallMs() + terms.forMs);
    this.#clock = clock;
    this.#untilMs = clock.monotonicMs() + terms.forMs;
    this.#givenUp = new Set([...terms.leases, ...(previous === null ? [] : previous.#givenUp)]);
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#untilMs;
  }

  /** Returns the desired state without the permission to acquire leases. `online` has the reports of the online hosts. */
  restrict(desired: GuardDesired, online: readonly HostLeaseFact[]): GuardDesired {
    const { isHostStopping } = this.terms;
    const reason = isHostStopping
      ? { why: 'this host is shutting down', whyCode: 'shutting-down' }
      : { why: 'this host has yielded its leases', whyCode: 'yielded' };
    const others = online.filter(({ host }) => host !== desired.self);
    const leases = desired.leases.map((lease) =>
      !isHostStopping && this.#isLastResort(lease, others)
        ? lease
        : { ...lease, mayAcquire: false, isPreparing: false, ...reason },
    );
    return { ...desired, leases };
  }

  #isLastResort({ name, candidates }: LeaseDesired, others: readonly HostLeaseFact[]): boolean {
    const isHeld = others.some(({ fact }) => fact.held.some((held) => held.name === name));
    if (isHeld) this.#givenUp.delete(name);
    if (isHeld || this.#givenUp.has(name) || others.some((one) => canTake(one, name, candidates))) {
      this.#strandedSinceMs.delete(name);
      return false;
    }
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#strandedSinceMs.get(name) ?? nowMs;
    this.#strandedSinceMs.set(name, sinceMs);
    return nowMs - sinceMs >= lastResortMs;
  }
}

/** Other hosts that have yielded do not count, or two of them would keep deferring to each other. */
function canTake(
  { host, fact }: HostLeaseFact,
  lease: LeaseName,
  candidates: readonly HostId[],
): boolean {
  return (
    candidates.includes(host) &&
    fact.yieldsUntilWallMs === undefined &&
    fact.gateFault === null &&
    fact.unfit.every(({ name }) => name !== lease)
  );
}
