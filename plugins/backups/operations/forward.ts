/** Finds a host that can use a repository, for operations that any such host can run. */
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import { envMembers } from '../../../daemon/sdk/cluster.ts';
import { nearestHost, runOn, type TypedCall } from '../../../daemon/sdk/operations.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { failure, problemOf } from '../restic/errors.ts';
import type { ResticOptions } from '../restic/restic.ts';

export function optionsOf(context: OperationContext): ResticOptions {
  let last = '';
  const progress = (text: string): void => {
    if (text !== last) context.progress(text);
    last = text;
  };
  return { signal: context.signal, progress, mayInstall: context.isViewer !== true };
}

/** Calls an operation with `here` on this host, and then on the others, until one has the secrets, directory and programs. */
export async function callWithSecrets<Answer>(
  context: OperationContext,
  given: TypedCall<Answer>,
  isAllowed: (host: HostView) => boolean = () => true,
): Promise<Answer> {
  const node = nodeOf(context);
  const call = { ...given, params: { ...(given.params as object), here: true } };
  const first = nearestHost(node);
  const others = envMembers(node).filter((one) => one.liveness === 'alive' && one.id !== first.id);
  let best: unknown;
  for (const host of [first, ...others].filter(isAllowed)) {
    try {
      return await runOn(context, host, call);
    } catch (error) {
      const problem = problemOf(error);
      const code = error instanceof ClusterError ? error.code : '';
      const isLacking = ['secret', 'unmounted', 'program'].includes(problem ?? '');
      if (!isLacking && !['HOST_UNREACHABLE', 'LOGIN_REQUIRED'].includes(code)) throw error;
      if (best === undefined || (problemOf(best) === 'secret' && problem !== 'secret'))
        best = error;
    }
  }
  throw best ?? failure('secret', 'no online host has its secrets', 'run `trellis secret vault`');
}
