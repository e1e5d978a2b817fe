/**
 * Lets a planned move wait for the rollouts of its services. A standby keeps the previous version until the new one has
 * proved to work, so it could start recreating its containers just after the holder has stopped.
 */
import { listed } from '../../../crdt/listed.ts';
import { nodeOf } from '../member-access.ts';
import type { OperationContext } from '../operation.ts';
import { activeRollouts } from '../services/rollout-progress.ts';
import { reportStep } from '../progress.ts';
import { waitAtMost } from '../until.ts';

/** The move goes ahead after this time, because it may be the way out of a stalled rollout. */
const rolloutWaitMsMax = 60_000;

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
