/**
 * Validates the host list in a plan that was signed by a host. Only operators decide which hosts exist and their roles,
 * drains and metadata. With a forged host list, a plan could remove all services from some or all hosts and still
 * recompute identically everywhere.
 */
import { encode, equalBytes } from '../../crdt/codec.ts';
import type { Liveness } from '../../crdt/model.ts';
import type { PlanHost } from '../../crdt/plan.ts';

export interface KnownHost extends PlanHost {
  readonly liveness: Liveness;
}

/**
 * Whether a plan's host list matches `here`, the environment's members as known locally. Liveness and capacity are not
 * compared, because every host sees them slightly differently.
 */
export function matchesKnownHosts(
  declared: readonly PlanHost[],
  here: readonly KnownHost[],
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
 * Whether the plan was computed after a host joined but before it reported its feature level. That host rejects the
 * plan as inconsistent. Without a new plan it would have no storage, take no part in leases and never report its files.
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
 * Compares two records of a host. Drain state and feature level count only for live hosts, because hosts discard a dead
 * host's status facts at different times.
 */
function isSameHost(one: PlanHost, other: PlanHost, isHere: boolean): boolean {
  const declared = isHere ? [one.isDrained, one.level] : [];
  const known = isHere ? [other.isDrained, other.level] : [];
  return equalBytes(
    encode([one.name, one.roles, one.meta, ...declared]),
    encode([other.name, other.roles, other.meta, ...known]),
  );
}
