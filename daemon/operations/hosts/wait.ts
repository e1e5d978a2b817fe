/** Waits until a host reaches a state, for `trellis host wait` and for `--wait` on host commands. */
import type { HostState, WaitedAnswer } from './host-answers.ts';
import { hostState } from './host-rows.ts';
import { drainedHosts, formatRemaining, todosOf } from './remaining-instances.ts';
import type { NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../time-zones.ts';
import { ClusterError } from '../../errors.ts';
import { memberOf } from '../member-access.ts';
import type { OperationContext } from '../operation.ts';
import { until } from '../until.ts';

const unknownHost = 'not known';

/**
 * Waits for a host to reach a state. An unknown host may still join, so it is reported as not found only after the
 * timeout.
 */
export async function waitForHost(
  context: OperationContext,
  given: { env?: string | undefined; host: string; state: HostState; timeoutMs: number },
): Promise<WaitedAnswer> {
  const node = memberOf(context, given);
  const startedMs = context.clock.monotonicMs();
  let seen = '';
  const current = (): HostState | null => {
    const host = node.hosts().find(({ name, id }) => name === given.host || id === given.host);
    const state = host === undefined ? null : hostState(node, host);
    const words = state ?? unknownHost;
    if (words !== seen) context.progress(`${host?.name ?? given.host} is ${words}`);
    seen = words;
    return state;
  };
  await until(context, {
    timeoutMs: given.timeoutMs,
    check: () => (current() === given.state ? true : null),
    timedOut: () =>
      seen === unknownHost
        ? new ClusterError('NOT_FOUND', {
            kind: 'host',
            name: given.host,
            list: 'trellis host ls',
          })
        : {
            what: `waiting for ${given.host} to be ${given.state} (it is ${seen})`,
            todo: timeoutAdvice(context, node, given.host),
          },
  });
  const waitedMs = Math.round(context.clock.monotonicMs() - startedMs);
  return { host: given.host, state: given.state, waitedMs };
}

/**
 * Returns the next step after a timeout. For a host that is being drained, lists the instances that are delaying the
 * drain.
 */
function timeoutAdvice({ clock }: OperationContext, node: NodeApi, wanted: string): string {
  const { left = [] } =
    drainedHosts(node, { wallMs: clock.wallMs(), offsetOf: zoneOffset }).find(
      ({ host, isDone }) => !isDone && (host.name === wanted || host.id === wanted),
    ) ?? {};
  if (left.length === 0) return 'run `trellis doctor` on that host';
  return [`the drain is still in progress: ${formatRemaining(left)}`, ...todosOf(left)].join('; ');
}
