/** Decides whether each host and service is up, from this host's point of view. */
import type { HostView } from '../../crdt/model.ts';
import type { Availability } from './records.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { ServiceStatus } from '../../daemon/health/services/service-status.ts';

const joiningMsMax = 60_000;

/** Whether a new host has yet to connect. Its liveness is `dead` until then, which is not an outage. */
export function isJoining(node: NodeApi, host: HostView, nowMs: number): boolean {
  return (
    host.liveness === 'dead' &&
    Math.abs(nowMs - (host.joinedAtWallMs ?? -Infinity)) < joiningMsMax &&
    node.members().some((one) => one.node === host.node && one.lastSeenMs === null)
  );
}

/** A host is suspect only for a few seconds, after which it is known to be alive or dead. */
export function hostAvailability(node: NodeApi, host: HostView, nowMs: number): Availability {
  if (isJoining(node, host, nowMs)) return 'unknown';
  const { liveness } = host;
  return liveness === 'alive' ? 'up' : liveness === 'dead' ? 'down' : 'unknown';
}

/** A service is up while one instance is healthy. Jobs and services that are meant not to run have no availability. */
export function serviceAvailability(node: NodeApi, { row, judged }: ServiceStatus): Availability {
  const { name, condition, state } = row;
  if (node.envView().services.get(name)?.run !== undefined) return 'unknown';
  if (condition === 'done' || row.desired === 0) return 'unknown';
  if (state !== 'down') return 'up';
  // Time without any evidence does not count against the availability.
  return condition === 'unknown' && judged.awaits === undefined && judged.code !== 'quorum'
    ? 'unknown'
    : 'down';
}
