/** Decides in which environments a host may act: its own, and those before it in the chain. */
import { clusterDoc, isBefore, storedChain } from '../../../crdt/environments.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';

export function assertExists(node: NodeApi, env: string): void {
  if (node.environments().includes(env)) return;
  throw invalid(
    `environment ${env.slice(0, 63)} does not exist; known environments: ${node.environments().join(', ')}`,
  );
}

export function canActIn(node: NodeApi, env: string): boolean {
  return env === node.homeEnv || isBefore(node.chain(), env, node.homeEnv);
}

export function assertCanActIn(node: NodeApi, env: string): void {
  assertExists(node, env);
  if (canActIn(node, env)) return;
  const home = node.homeEnv;
  const reason = isBefore(node.chain(), home, env)
    ? `${env} comes later in the chain`
    : 'the two are not in one chain (see `trellis help env chain`)';
  throw new ClusterError('WRONG_ENVIRONMENT', { home, action: `act in ${env}`, reason, env });
}

/** Throws unless this host is in the last environment of the chain that has hosts, so that no other can get ahead of it. */
export function assertLatest(node: NodeApi, action: string): void {
  const inhabited = new Set(node.allHosts().map(({ env }) => env));
  const env = storedChain(node.reader(clusterDoc)).findLast((name) => inhabited.has(name));
  if (env === undefined || env === node.homeEnv) return;
  const reason = 'only the last environment of the chain may do that';
  throw new ClusterError('WRONG_ENVIRONMENT', { home: node.homeEnv, action, reason, env });
}

/** Whether the caller may read an environment. The local socket can read all of them. */
export function mayView(context: OperationContext, env: string): boolean {
  return context.caller.via === 'socket' || env === context.node?.env || context.may('viewer', env);
}

export function forbidden(
  { caller }: Pick<OperationContext, 'caller'>,
  action: string,
  todo?: string,
): ClusterError {
  const operator = caller.session?.operator ?? '(none)';
  return new ClusterError('FORBIDDEN', { operator, action, ...(todo !== undefined && { todo }) });
}
