/**
 * A plan that a host signed says on which hosts it was made. Which there are, and their roles, drains and metadata, operators
 * decide; with others it could take all work away from somebody, or from everybody, and be computed alike everywhere.
 */
import { encode, equalBytes } from '../../crdt/codec.ts';
import type { Liveness } from '../../crdt/model.ts';
import type { PlanHost } from '../../crdt/plan.ts';

export interface KnownHost extends PlanHost {
  readonly liveness: Liveness;
}

/** `here`: all members of the environment. What a host is alive for, and has room for, everybody sees a little otherwise. */
export function areHostsAsHere(said: readonly PlanHost[], here: readonly KnownHost[]): boolean {
  const left = new Map(said.map((host) => [host.id, host]));
  if (left.size !== said.length) return false;
  for (const host of here) {
    const one = left.get(host.id);
    const isHere = host.liveness === 'alive' || host.liveness === 'suspect';
    // One that has left, or is leaving, may be known there already.
    if (one === undefined && isHere) return false;
    if (one !== undefined && !isAlike(one, host, isHere)) return false;
    left.delete(host.id);
  }
  return left.size === 0;
}

/**
 * Was a plan made after a host had been let in, and before it said what it knows? It refuses such a plan, for it says otherwise, and
 * would have none until something else changes: no storage, no part in leases, and nobody would hear which files it has.
 */
export function hasJoinedSince(planned: readonly PlanHost[], now: readonly PlanHost[]): boolean {
  const silent = new Set(planned.flatMap(({ id, level }) => (level === undefined ? [id] : [])));
  return now.some(({ id, level }) => level !== undefined && silent.has(id));
}

/** A newcomer refuses an automatic plan that lacks it, also when it has no role and nothing is to move. */
export function lacksHost(planned: readonly PlanHost[], now: readonly PlanHost[]): boolean {
  const known = new Set(planned.map(({ id }) => id));
  return now.some(({ id, isAlive }) => isAlive && !known.has(id));
}

/** Facts of a dead host are forgotten some time after its death, not by all at once. */
function isAlike(one: PlanHost, other: PlanHost, isHere: boolean): boolean {
  const said = isHere ? [one.isDrained, one.level] : [];
  const known = isHere ? [other.isDrained, other.level] : [];
  return equalBytes(
    encode([one.name, one.roles, one.meta, ...said]),
    encode([other.name, other.roles, other.meta, ...known]),
  );
}
