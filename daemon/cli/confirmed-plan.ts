/**
 * Ensures that the plan a user confirmed is the one that gets applied. The operation fails if the plan has changed
 * since it was shown.
 */
import { ClusterError } from '../errors.ts';
import type { Params } from './client.ts';

/**
 * Runs `act` with extra parameters that make the operation fail if the plan differs from the one that the user
 * confirmed. `plan` is the confirmed plan's ID, or undefined if no plan was shown.
 */
export async function applyConfirmedPlan<T>(
  plan: string | undefined,
  act: (more: Params) => Promise<T>,
): Promise<T> {
  if (plan === undefined) return await act({});
  try {
    return await act({ seenPlan: plan });
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const { fields, since } = error.details;
    // An older daemon rejects the unknown `seenPlan` parameter before making any change, so it is safe to retry without
    // it.
    const isUnknown = Array.isArray(fields) && fields.includes('seenPlan');
    if (error.code === 'USAGE' && isUnknown) return await act({});
    if (error.code !== 'STALE' || since !== `plan ${plan} was shown`) throw error;
    throw new ClusterError(
      'STALE',
      {
        what: 'the cluster',
        since: 'the plan was shown, so nothing was applied',
        look: '--dry-run',
        override: 'the same command again',
      },
      error,
    );
  }
}
