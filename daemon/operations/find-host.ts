/** Helpers for finding a host by name and running an operation on it. */
import type { HostView } from '../../crdt/model.ts';
import { ClusterError } from '../errors.ts';
import type { NodeApi } from '../node-api.ts';
import type { OperationContext, StreamIo, Call } from './operation.ts';
import { removedError } from './member-access.ts';

export const idPrefixCharsMin = 6;

/** Finds a host by name or ID prefix. A current member takes precedence over a host of the same name that has left. */
export function findHost(node: NodeApi, name: string): HostView {
  const hosts = node.hosts();
  const all = hosts.filter((host) => host.name === name);
  const here = all.filter((host) => host.liveness !== 'left');
  const named = here.length > 0 ? here : all;
  const [first] = named;
  if (named.length === 1 && first !== undefined) return first;
  if (named.length > 1) {
    const choices = named.map((host) => host.id);
    throw new ClusterError('AMBIGUOUS', { name, kind: 'host', choices });
  }
  const byId = name.length < idPrefixCharsMin ? [] : hosts.filter(({ id }) => id.startsWith(name));
  if (byId.length === 1 && byId[0] !== undefined) return byId[0];
  throw new ClusterError('NOT_FOUND', { kind: 'host', name, list: 'trellis host ls' });
}

export function selfHost(node: NodeApi): HostView {
  const self = node.hosts().find((host) => host.id === node.self.host);
  if (self !== undefined) return self;
  throw removedError(node) ?? new ClusterError('DAEMON_STARTING');
}

/** Like `context.remote`, but a HOST_UNREACHABLE error shows the host's name. */
export async function runOn(
  context: OperationContext,
  host: Pick<HostView, 'id' | 'name'>,
  call: Call,
  io?: StreamIo,
): Promise<unknown> {
  try {
    return await context.remote(host.id, call, io);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'HOST_UNREACHABLE') throw error;
    throw new ClusterError('HOST_UNREACHABLE', { ...error.details, host: host.name }, error);
  }
}
