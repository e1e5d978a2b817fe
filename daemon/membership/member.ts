/** The liveness state that this node keeps for each member, and the selection of members to probe or gossip to. */
import { compareText } from '../../crdt/codec.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { Liveness } from '../../crdt/model.ts';
import type { Random } from '../base/ports.ts';
import type { Suspicion } from './suspicion.ts';

export interface Member {
  readonly id: NodeId;
  /** The member's liveness. It is 'dead' until this node first learns anything about the member. */
  status: Liveness;
  incarnation: number;
  /** When the last message from this member arrived, or null if none has since the daemon started. */
  lastHeardMs: number | null;
  lastProbedMs: number;
  isConnected: boolean;
  /** Until when a member that has joined or returned may still be connecting. Null until a probe of it has failed. */
  connectingUntilMs: number | null;
  /** The details of the suspicion that this member is down. Non-null exactly when the status is 'suspect'. */
  suspicion: Suspicion | null;
}

export const neverHeard = -1;

export function newMember(id: NodeId, random: Random): Member {
  return {
    id,
    status: 'dead',
    incarnation: neverHeard,
    lastHeardMs: null,
    // Start with a random last-probed time in the past, so that nodes that start together do not all probe the same
    // member first.
    lastProbedMs: -1 - random.next(),
    isConnected: false,
    connectingUntilMs: null,
    suspicion: null,
  };
}

/** Whether a member counts as live, which means that it is alive or only suspected. */
export function isLive(member: Member): boolean {
  return member.status === 'alive' || member.status === 'suspect';
}

/**
 * Picks the member that has gone longest without being heard from or probed. Dead members are included if there is a
 * connection to them.
 */
export function nextToProbe(
  members: Iterable<Member>,
  isBusy: (id: NodeId) => boolean,
): Member | null {
  let chosen: Member | null = null;
  for (const member of members) {
    if (!isProbeable(member) || isBusy(member.id)) continue;
    if (chosen === null || isQuieter(member, chosen)) chosen = member;
  }
  return chosen;
}

/** Returns a uniform random sample of up to `count` distinct values. */
export function sample<T>(values: readonly T[], count: number, random: Random): T[] {
  const pool = [...values];
  const size = Math.min(count, pool.length);
  for (let i = 0; i < size; i++) {
    const other = i + Math.floor(random.next() * (pool.length - i));
    [pool[i], pool[other]] = [pool[other] as T, pool[i] as T];
  }
  return pool.slice(0, size);
}

function isProbeable(member: Member): boolean {
  return isLive(member) || (member.status === 'dead' && member.isConnected);
}

function isQuieter(a: Member, b: Member): boolean {
  const difference = lastContactMs(a) - lastContactMs(b);
  return difference < 0 || (difference === 0 && compareText(a.id, b.id) < 0);
}

function lastContactMs(member: Member): number {
  return Math.max(member.lastProbedMs, member.lastHeardMs ?? Number.NEGATIVE_INFINITY);
}
