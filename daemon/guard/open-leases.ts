/** Determines from the guard's lease status how long each running workload may continue to run. */
import type { LeaseStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';

/**
 * Whether the workload keeps running while the guard process is down, because its lease is parked (held without
 * renewal) or has `onLoss: keep`.
 */
export function isEndless({ state, onLoss }: Pick<LeaseStatus, 'state' | 'onLoss'>): boolean {
  return state === 'parked' || onLoss === 'keep';
}

/**
 * Returns the expiry time of each lease whose workload is allowed to run, on the same clock as `authorityMs`, or
 * Infinity if the lease has none.
 */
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
