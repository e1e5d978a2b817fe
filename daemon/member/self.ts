/** This host's own place in the cluster: its environment, its record, and whether it is still a member. */
import type { NodeApi } from '../node-api.ts';
import { ClusterError } from '../base/errors.ts';
import type { HostView } from '../../crdt/model.ts';

/** Throws HOST_REMOVED if this host was removed. The error explains how to rejoin. */
export function refuseRemoved(node: NodeApi): void {
  const removed = removedError(node);
  if (removed !== null) throw removed;
}

/** Returns the error that explains why this host is no longer a member, or null if it still is one. */
export function removedError(node: NodeApi): ClusterError | null {
  const exclusion = node.exclusion();
  if (exclusion === null) return null;
  if (exclusion.how === 'surplus') {
    return new ClusterError('CONFLICT', {
      reason:
        'this host is excluded from the cluster: its invitation was used more often than allowed, or another host has the same ID',
      todo: 'run `trellis leave` on this host, then join with a new invitation',
    });
  }
  const reason = exclusion.how === 'left' ? 'it left the cluster' : exclusion.reason;
  return new ClusterError('HOST_REMOVED', { cluster: node.clusterName, reason });
}

export function isHome(node: NodeApi): boolean {
  return node.env === node.homeEnv;
}

/** Throws if the node is that of another environment. Call it before acting on this host. */
export function assertHome(node: NodeApi): void {
  if (isHome(node)) return;
  const { env, homeEnv: home } = node;
  const reason = 'the command acts on the local host, unless it has an option to name another';
  throw new ClusterError('WRONG_ENVIRONMENT', { home, action: `do this for ${env}`, reason, env });
}

export function selfHost(node: NodeApi): HostView {
  assertHome(node);
  const self = node.hosts().find((host) => host.id === node.self.host);
  if (self !== undefined) return self;
  throw removedError(node) ?? new ClusterError('DAEMON_STARTING');
}
