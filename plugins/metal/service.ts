/** Tells other plugins about the latest update of the operating system. */
import { memoized } from '../../crdt/memoized.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { type SystemUpdate, parseMetal } from './records.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const updateIn = memoized(
  ({ systems = [] }: PlanInputs): SystemUpdate | null =>
    systems
      .flatMap(({ update }) => parseMetal('update', update) ?? [])
      .toSorted((a, b) => b.atMs - a.atMs)[0] ?? null,
);

export function latestSystemUpdate(node: NodeApi): SystemUpdate | null {
  const plan = node.committedPlan();
  return plan?.isAccepted === true ? updateIn(plan.inputs) : null;
}

/** Returns the ID of the boot that an operator has asked the host to end for an update. */
export function bootBeforeUpdate(node: NodeApi, host: string): string | null {
  return latestSystemUpdate(node)?.hosts.find(({ id }) => id === host)?.boot ?? null;
}
