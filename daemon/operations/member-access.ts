/**
 * Gets the node and session for an operation, or throws a specific error if the host has no cluster, was removed or is
 * in another environment, or if no operator is logged in.
 */
import { ClusterError, invalid } from '../errors.ts';
import type { DocName, EditSession, NodeApi } from '../node-api.ts';
import type { OperationContext } from './operation.ts';

export function nodeOf(context: OperationContext, given?: { env?: string | undefined }): NodeApi {
  const { node } = context;
  if (node === null) throw new ClusterError('NOT_INITIALISED');
  // The bus has selected the node, so a mismatch means that the operation cannot act in another environment.
  if ((given?.env ?? node.env) === node.env) return node;
  throw invalid(
    `this command acts in environment ${node.env}, not ${given?.env}; run the command on a host in that environment`,
  );
}

/**
 * Like `nodeOf`, but throws HOST_REMOVED on a removed host. Use it for reports about other hosts, which a removed host
 * cannot reach and would all list as dead.
 */
export function memberOf(context: OperationContext, given?: { env?: string | undefined }): NodeApi {
  const node = nodeOf(context, given);
  refuseRemoved(node);
  return node;
}

/** Throws HOST_REMOVED if this host was removed. The error explains how to rejoin. */
export function refuseRemoved(node: NodeApi): void {
  const removed = removedError(node);
  if (removed !== null) throw removed;
}

export function sessionOf(context: OperationContext, action: string): EditSession {
  const { session } = context.caller;
  if (session === null) throw new ClusterError('LOGIN_REQUIRED', { action });
  return session;
}

export function envDoc(node: Pick<NodeApi, 'env'>): DocName {
  return `env/${node.env}`;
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
