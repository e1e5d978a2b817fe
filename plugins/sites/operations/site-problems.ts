/** Finds sites that are down for a reason that no other alert covers. Only one host reports them. */
import type { Symptom } from '../../../daemon/health/problem.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { siteStatuses } from './site-rows.ts';

/** Delay before alerting, because a newly started instance needs time to pass its first health check. */
const holdMs = 30_000;

export function siteProblems(node: NodeApi, nowMs: number): readonly Symptom[] {
  if (node.committedPlan()?.inputs.sites === undefined) return [];
  const alive = node.hosts().filter(({ liveness }) => liveness === 'alive');
  if (alive.some(({ id }) => id < node.self.host)) return [];
  return siteStatuses(node, nowMs).flatMap(({ one, hosts, row, balancers }) => {
    const isFailing = balancers.some(({ fact }) =>
      fact?.down.some(({ pool }) => pool.startsWith(`${row.service}/`)),
    );
    const unchecked = hosts.find(
      ({ cause }) => cause === 'errors' || (isFailing && cause === 'service'),
    );
    const { reason, todo } = unchecked ?? row;
    if (hosts.length > 0 && one.fault === null && unchecked === undefined) return [];
    const text = `site ${row.name} is unavailable${unchecked === undefined ? '' : ` on ${unchecked.host}`}: ${reason}`;
    return [{ subject: `site ${row.name}`, text, todo: todo ?? '', holdMs }];
  });
}
