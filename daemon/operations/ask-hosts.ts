/** Sends one request to several hosts, collects the responses, and lists the hosts that did not respond. */
import type { HostView } from '../../crdt/model.ts';
import { asClusterError, ClusterError, type ErrorCode } from '../base/errors.ts';
import type { UnheardHost } from '../answers/unheard-host.ts';
import type { OperationContext } from './operation.ts';
import type { NodeApi } from '../node-api.ts';
import type { TypedCall } from '../commands/call.ts';

export function otherHosts(node: NodeApi, hosts = node.hosts()): readonly HostView[] {
  return hosts.filter(({ id, liveness }) => id !== node.self.host && liveness !== 'left');
}

/** A host that takes longer than `waitMs` counts as unreachable. Without `waitMs`, this function sets no timeout. */
export async function askHosts<Answer>(
  context: OperationContext,
  hosts: readonly Pick<HostView, 'id' | 'name' | 'liveness'>[],
  call: TypedCall<Answer>,
  waitMs?: number,
): Promise<{ readonly answers: readonly Answer[]; readonly unheard: readonly UnheardHost[] }> {
  const answers: Answer[] = [];
  const unheard: UnheardHost[] = [];
  await Promise.all(
    hosts.map(async ({ id, name: host, liveness }) => {
      if (context.caller.session === null)
        return void unheard.push({ host, reason: 'was not asked', isAsked: false });
      if (liveness === 'dead') return void unheard.push({ host, reason: 'is not responding' });
      try {
        answers.push(await withTimeout(context, context.remote(id, call), waitMs));
      } catch (error) {
        const { code } = asClusterError(error);
        context.log.info('host.not-reached', { host, failure: code });
        unheard.push({
          host,
          reason: reasonsByErrorCode[code] ?? `refused the request with ${code}`,
        });
      }
    }),
  );
  return { answers, unheard: unheard.toSorted((a, b) => (a.host < b.host ? -1 : 1)) };
}

/** Why a host returned no result, by error code. The text is displayed after the host's name. */
const reasonsByErrorCode: Partial<Readonly<Record<ErrorCode, string>>> = {
  FORBIDDEN: 'is in an environment that you cannot access',
  HOST_UNREACHABLE: 'is not responding',
  NOT_FOUND: 'runs a release that does not support this request',
  TIMED_OUT: 'is not responding',
  USAGE: 'runs a release that does not support this request',
};

export async function withTimeout<T>(
  { timers }: OperationContext,
  answer: Promise<T>,
  waitMs: number | undefined,
): Promise<T> {
  if (waitMs === undefined) return answer;
  const details = { what: 'the request', seconds: waitMs / 1_000, todo: 'try again' };
  return await timers.within(waitMs, answer, () => {
    throw new ClusterError('TIMED_OUT', details);
  });
}
