import { listed } from '../../../crdt/listed.ts';
import { activeRollouts } from '../../health/services/rollout-progress.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { reportStep } from '../progress.ts';
import { waitAtMost } from '../until.ts';

/** The operation goes ahead after this time, because it may be the way out of a stalled rollout. */
const rolloutWaitMsMax = 60_000;

/**
 * Lets an operation that stops services wait for their rollouts, which would take the stop for a crash. A standby also keeps the previous version until the new one has
 * proved to work, so it could start recreating its containers just after the holder has stopped.
 */
export async function waitForRollouts(
  context: OperationContext,
  services: readonly string[],
): Promise<void> {
  const updating = (): readonly string[] =>
    [...activeRollouts(nodeOf(context)).values()].flatMap(({ service, state, isHeld }) => {
      const isOpen = state === 'going' || (state === 'waiting' && isHeld !== true);
      return isOpen && services.includes(service) ? service : [];
    });
  const found = updating();
  if (found.length === 0) return;
  reportStep(context, `waiting up to a minute for the rollout of ${listed(found)}`);
  await waitAtMost(context, rolloutWaitMsMax, () => updating().length === 0 || null);
}
