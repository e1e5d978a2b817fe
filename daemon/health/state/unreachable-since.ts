/**
 * Computes when each host became unreachable. The time is calculated from how long ago the host was last seen, and is
 * cached so that it does not vary slightly from one poll to the next.
 */
import { isoTime } from '../../base/format-time.ts';
import type { NodeApi } from '../../node-api.ts';
import type { EventRow, AlertRow } from '../../answers/overview.ts';
import type { HostRow } from '../../answers/host.ts';
import { olderEventHost } from '../../../crdt/older-reasons.ts';

/** The alert kind for a host whose daemon is not responding while its guard process is. */
export const daemonDownAlertKind = 'daemon-down';

/**
 * If a newly computed outage start is within this tolerance of the cached one, it is the same outage. A larger
 * difference means that the host was back online in between.
 */
const sameMs = 2_000;

const known = new WeakMap<NodeApi, Map<string, number>>();

/**
 * Returns the time (ISO 8601) at which each unreachable host was last seen, by host name. `events` are the events of
 * all hosts, oldest first. An alert can report a host that is not yet suspect or dead.
 */
export function silentSince(
  node: NodeApi,
  now: {
    readonly hosts: readonly HostRow[];
    readonly events: readonly EventRow[];
    readonly alerts: readonly AlertRow[];
    readonly wallMs: number;
  },
): ReadonlyMap<string, string> {
  const before = known.get(node) ?? new Map<string, number>();
  const found = new Map<string, number>();
  const byName = new Map<string, string>();
  const quiet = now.alerts.flatMap((one) => (one.kind === daemonDownAlertKind ? one.subject : []));
  for (const { id, name, state, lastSeenMs } of now.hosts) {
    if (state !== 'dead' && state !== 'suspect' && !quiet.includes(name)) continue;
    const was = before.get(id) ?? null;
    // Fall back to the cached time, because the event that recorded the host's failure may have expired.
    const atMs =
      lastSeenMs === null ? (declaredDeadAt(name, now.events) ?? was) : now.wallMs - lastSeenMs;
    if (atMs === null) continue;
    const sinceMs = was !== null && Math.abs(was - atMs) < sameMs ? was : Math.round(atMs);
    found.set(id, sinceMs);
    byName.set(name, isoTime(sinceMs));
  }
  known.set(node, found);
  return byName;
}

/**
 * Finds the event in which the host was first declared dead. This is needed when the local daemon started after the
 * outage began.
 */
function declaredDeadAt(name: string, events: readonly EventRow[]): number | null {
  const own = events.filter(
    ({ details, text }) => (details?.['peer'] ?? olderEventHost(text)) === name,
  );
  const last = own.findLastIndex(({ kind }) => kind === 'host.alive');
  const dead = own.find(({ kind }, i) => i > last && kind === 'host.dead');
  return dead === undefined ? null : Date.parse(dead.at);
}
