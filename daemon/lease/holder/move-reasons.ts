/**
 * Identifies the automatic moves in a lease's history, in order to detect flapping. A move is automatic if a problem on
 * the holder or a better host caused it. Moves requested by an operator do not count. Neither do failed first starts,
 * which suggest a problem with the workload itself and already make each host back off. These are pure functions.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeaseHistory } from '../guard-api.ts';
import { isAutomaticMove } from '../../../crdt/older-reasons.ts';

/**
 * The reasons recorded in the lease history. They are stored, sent to other hosts and matched, so the text must not
 * change.
 */
export const automaticMoveReasons = Object.freeze({
  probes: 'failing: ',
  daemon: 'the daemon is gone',
  better: 'a better candidate is there',
  /** Recorded by the host that took over an expired lease. */
  silent: 'did not renew it',
  /** Recorded by the host whose lease expired. */
  late: 'not renewed in time',
});
const handedOver = ' handed it over: ';

/** Formats the reason that the target of a handover records in the lease history. */
export function handedOverBy(from: HostId, why: string): string {
  return `${from}${why === '' ? handedOver.slice(0, -2) : `${handedOver}${why}`}`;
}

/**
 * Returns the history entries for automatic moves of the lease to another host, oldest first. A move is recognized only
 * on the two hosts involved, because other hosts do not know its reason.
 */
export function automaticMoves<Entry extends Pick<LeaseHistory, 'host' | 'what' | 'why'>>(
  history: readonly Entry[],
): readonly Entry[] {
  return history.filter((entry, i) => {
    const before = history[i - 1];
    if (before === undefined || before.host === entry.host || entry.what !== 'acquired')
      return false;
    const end = before.what === 'acquired' ? '' : before.why;
    return isAutomaticMove(end) || isAutomaticMove(entry.why);
  });
}
