/** Helpers for finding a host by name and running an operation on it. */
import type { HostView } from '../../crdt/model.ts';
import { ClusterError, refuse } from '../base/errors.ts';
import type { NodeApi } from '../node-api.ts';
import type { OperationContext, StreamIo } from './operation.ts';
import type { TypedCall } from '../commands/call.ts';
import { notFound, onlyMatch } from '../base/only-match.ts';
import { isHome, selfHost } from '../member/self.ts';

export const idPrefixCharsMin = 6;

/** Finds a host by name or ID prefix. A current member takes precedence over a host of the same name that has left. */
export function findHost(node: NodeApi, name: string): HostView {
  const hosts = node.hosts();
  const all = hosts.filter((host) => host.name === name);
  const here = all.filter((host) => host.liveness !== 'left');
  const named = here.length > 0 ? here : all;
  if (named.length > 0)
    return onlyMatch(named, ({ id }) => id, { kind: 'host', name, list: 'trellis host ls' });
  const byId = name.length < idPrefixCharsMin ? [] : hosts.filter(({ id }) => id.startsWith(name));
  if (byId.length === 1 && byId[0] !== undefined) return byId[0];
  const { env } = node.allHosts().find((host) => host.name === name) ?? node;
  if (env === node.homeEnv && isHome(node)) throw notFound('host', name);
  const list = `trellis host ls --env ${env}`;
  throw new ClusterError('NOT_FOUND', { kind: `host in ${node.env}`, name, list });
}

/** Returns this host or, in another environment, one of its hosts that is online. */
export function nearestHost(node: NodeApi): HostView {
  if (isHome(node)) return selfHost(node);
  const host = node.hosts().find(({ liveness }) => liveness === 'alive');
  if (host !== undefined) return host;
  refuse(
    `this command needs a host of environment ${node.env}, but none is online`,
    `start one, or add one with \`trellis invite --env ${node.env}\``,
  );
}

/** Like `context.remote`, but a HOST_UNREACHABLE error shows the host's name. */
export async function runOn<Answer>(
  context: OperationContext,
  host: Pick<HostView, 'id' | 'name'>,
  call: TypedCall<Answer>,
  io?: StreamIo,
): Promise<Answer> {
  try {
    return await context.remote(host.id, call, io);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'HOST_UNREACHABLE') throw error;
    throw new ClusterError('HOST_UNREACHABLE', { ...error.details, host: host.name }, error);
  }
}
