/** Finds a host that can use a repository, for operations that any such host can run. */
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { failure, problemOf } from '../restic/errors.ts';
import type { ResticOptions } from '../restic/restic.ts';
import { lacks, type Identity } from '../tasks/identity.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import { nearestHost, runOn } from '../../../daemon/operations/find-host.ts';
import type { TypedCall } from '../../../daemon/commands/call.ts';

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
  const first = nearestHost(node);
  const others = envMembers(node).filter((one) => one.liveness === 'alive' && one.id !== first.id);
  return await callInTurn(context, given, [first, ...others].filter(isAllowed), [
    'HOST_UNREACHABLE',
    'LOGIN_REQUIRED',
  ]);
}

/**
 * Like `callWithSecrets`, but avoids hosts on an earlier release, which would use or create another repository. One is
 * asked only if it seems to have the repository and no other host is known to.
 */
export function callWithRepository<Answer>(
  context: OperationContext,
  given: TypedCall<Answer>,
  identity: Identity,
  isAllowed: (host: HostView) => boolean = () => true,
): Promise<Answer> {
  const isSafe = ({ id }: HostView): boolean => {
    if (!identity.hasExisted || id === nodeOf(context).self.host) return true;
    const report = identity.reports.find(({ host }) => host.id === id);
    if (report === undefined) return false;
    const checksId = report.repositoryId !== '' || report.seen !== '';
    return checksId || (identity.holders.length === 0 && report.canCheck && !lacks(identity, id));
  };
  return callWithSecrets(context, given, (host) => isAllowed(host) && isSafe(host));
}

/** Whether a host failed because it lacks a repository that another online host has. */
export function isElsewhere(error: unknown): boolean {
  return error instanceof ClusterError && error.details['isElsewhere'] === true;
}

/** Ranks errors. The most useful one comes from a host that has the repository and its secrets. */
function weightOf(error: unknown): number {
  if (isElsewhere(error)) return 0;
  return problemOf(error) === 'secret' ? 1 : 2;
}

/**
 * Calls an operation with `here` on each of the hosts, until one has what it needs. An error with one of `skippedCodes`
 * also leads to the next host.
 */
export async function callInTurn<Answer>(
  context: OperationContext,
  given: TypedCall<Answer>,
  hosts: readonly HostView[],
  skippedCodes: readonly string[] = [],
): Promise<Answer> {
  const call = { ...given, params: { ...(given.params as object), here: true } };
  let best: unknown;
  for (const host of hosts) {
    try {
      return await runOn(context, host, call);
    } catch (error) {
      const code = error instanceof ClusterError ? error.code : '';
      const isLacking = ['secret', 'unmounted', 'program'].includes(problemOf(error) ?? '');
      if (!isLacking && !skippedCodes.includes(code)) throw error;
      if (best === undefined || weightOf(error) > weightOf(best)) best = error;
    }
  }
  throw best ?? failure('secret', 'no online host has its secrets', 'run `trellis secret vault`');
}
