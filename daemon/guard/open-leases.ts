/** Determines from the lease core's status how long the workload in each open gate may run. */
import type { LeaseStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';

/** Whether the workload keeps running without a guard, because its lease is parked or has `onLoss: keep`. */
export function isEndless({ state, onLoss }: Pick<LeaseStatus, 'state' | 'onLoss'>): boolean {
  return state === 'parked' || onLoss === 'keep';
}

/** Returns the deadline of each lease with an open gate, on the authority clock, or Infinity if it has none. */
export function openUntil(
  leases: readonly LeaseStatus[],
  authorityMs: number,
): ReadonlyMap<LeaseName, number> {
  return new Map(
    leases
      .filter(({ gate }) => gate === 'open')
      .map((lease) => [
        lease.name,
        isEndless(lease) ? Infinity : authorityMs + (lease.remainMs ?? 0),
      ]),
  );
}
