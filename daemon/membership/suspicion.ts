/**
 * Lifeguard's suspicion state: how long a suspected member has to refute the suspicion, and which nodes have confirmed
 * it.
 */
import type { NodeId } from '../../crdt/ids.ts';

export interface Suspicion {
  /** When the suspicion started. This is moved forward if the local node is starved of CPU. */
  readonly sinceMs: number;
  /** Whether such a stall has added more time than it took. */
  readonly hadExtraTime?: true;
  /** The node that first reported the suspicion. It does not count as a confirmation. */
  readonly accuser: NodeId;
  readonly confirmedBy: ReadonlySet<NodeId>;
  /**
   * The number of confirmations needed to reach the minimum timeout ("k" in the Lifeguard paper). It is 0 if no other
   * node could confirm, and the minimum then applies from the start.
   */
  readonly confirmationsWanted: number;
  readonly minMs: number;
  readonly maxMs: number;
}

/**
 * Returns how long a suspect has to refute a suspicion, in milliseconds from its start.
 *
 * The timeout starts at `maxMs` and falls logarithmically to `minMs` as independent members confirm the suspicion. One
 * slow observer therefore cannot get a healthy member declared dead, while a real failure is still detected quickly.
 *
 * Source: Dadgar et al., "Lifeguard", arXiv:1707.00788, section 4. Unlike in the paper, the result is rounded to
 * milliseconds so that simulations agree across runtime versions, and the minimum applies if `confirmationsWanted` is
 * 0.
 */
export function suspicionTimeoutMs(options: {
  readonly confirmations: number;
  readonly confirmationsWanted: number;
  readonly minMs: number;
  readonly maxMs: number;
}): number {
  const { confirmations, confirmationsWanted, minMs, maxMs } = options;
  if (confirmations >= confirmationsWanted) return minMs;
  const fallen = Math.log(confirmations + 1) / Math.log(confirmationsWanted + 1);
  return Math.round(maxMs - (maxMs - minMs) * fallen);
}

/**
 * Returns the factor by which suspicion timeouts grow, since gossip takes longer in a larger cluster. It is log10 of
 * the number of live members, and at least 1.
 */
export function suspicionScale(liveMembers: number): number {
  return Math.max(1, Math.round(100 * Math.log10(Math.max(1, liveMembers))) / 100);
}

export function deadlineMs(suspicion: Suspicion): number {
  const confirmations = suspicion.confirmedBy.size;
  return suspicion.sinceMs + suspicionTimeoutMs({ ...suspicion, confirmations });
}

/**
 * Records that the node `by` also suspects the member of being down. Returns null if that node was already counted or
 * there are enough confirmations.
 */
export function confirmed(suspicion: Suspicion, by: NodeId): Suspicion | null {
  const { accuser, confirmedBy, confirmationsWanted } = suspicion;
  if (by === accuser || confirmedBy.has(by) || confirmedBy.size >= confirmationsWanted) return null;
  return { ...suspicion, confirmedBy: new Set([...confirmedBy, by]) };
}
