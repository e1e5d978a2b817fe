/**
 * Validates the host list in a plan that a host signed without an operator. Only operators decide which hosts exist and
 * their roles, drains and metadata. Recomputing the plan is not a sufficient check: with a forged host list, a plan
 * could remove all services from some or all hosts and still be consistent with its own inputs.
 */
import { encode, equalBytes } from '../../crdt/codec.ts';
import type { PlanHost } from '../../crdt/plan.ts';
import type { FailoverHost } from './failover/failover-input.ts';

/**
 * Whether a plan's host list matches `here`, the environment's members as known locally. Liveness and capacity are not
 * compared, because every host sees them slightly differently.
 */
export function matchesKnownHosts(
  declared: readonly PlanHost[],
  here: readonly FailoverHost[],
): boolean {
  const left = new Map(declared.map((host) => [host.id, host]));
  if (left.size !== declared.length) return false;
  for (const host of here) {
    const one = left.get(host.id);
    const isHere = host.liveness === 'alive' || host.liveness === 'suspect';
    // A host that is dead or has left may be missing, since the planning host may already know that it is gone.
    if (one === undefined && isHere) return false;
    if (one !== undefined && !isSameHost(one, host, isHere)) return false;
    left.delete(host.id);
  }
  return left.size === 0;
}

/**
 * Whether a host has reported its feature level since the plan was computed without it, just after that host joined.
 * The host rejects such a plan as inconsistent, so a new one is needed before it can get storage, take part in leases
 * or report its files.
 */
export function hasJoinedSince(planned: readonly PlanHost[], now: readonly PlanHost[]): boolean {
  const silent = new Set(planned.flatMap(({ id, level }) => (level === undefined ? [id] : [])));
  return now.some(({ id, level }) => level !== undefined && silent.has(id));
}

/**
 * Whether a live host is missing from the plan. A new host rejects an automatic plan that omits it, even if it has no
 * role and nothing needs to move.
 */
export function isMissingHost(planned: readonly PlanHost[], now: readonly PlanHost[]): boolean {
  const known = new Set(planned.map(({ id }) => id));
  return now.some(({ id, isAlive }) => isAlive && !known.has(id));
}

/**
 * Whether two records describe a host in the same way. Drain state and feature level are compared only for live hosts,
 * because each host discards a dead host's published status at a different time.
 */
function isSameHost(one: PlanHost, other: PlanHost, isHere: boolean): boolean {
  const compared = ({ name, roles, meta, isDrained, level }: PlanHost): Uint8Array =>
    encode([name, roles, meta, ...(isHere ? [isDrained, level] : [])]);
  return equalBytes(compared(one), compared(other));
}
