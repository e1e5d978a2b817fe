/** Waiting until a host is in a state: `trellis host wait`, and `--wait` of commands about one host. */
import type { HostState, WaitedAnswer } from './host-answers.ts';
import { hostState } from './host-rows.ts';
import { drainedHosts, leftWords, todosOf } from './left-work.ts';
import type { NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../time-zones.ts';
import { ClusterError } from '../../errors.ts';
import { memberOf } from '../member-access.ts';
import type { OperationContext } from '../operation.ts';
import { roundedSeconds } from '../time-words.ts';
import { until } from '../until.ts';

const unknownHost = 'not known';

/** A host that is not known yet may still come: it is waited for, and refused only when the time is over. */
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
    if (words !== seen) context.progress(`${given.host} is ${words}`);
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
        : new ClusterError('TIMED_OUT', {
            what: `waiting for ${given.host} to be ${given.state} (it is ${seen})`,
            seconds: roundedSeconds(given.timeoutMs),
            todo: hindrance(context, node, given.host),
          }),
  });
  const waitedMs = Math.round(context.clock.monotonicMs() - startedMs);
  return { host: given.host, state: given.state, waitedMs };
}

/** A host that is being drained is well as a rule: its work says what it waits for. */
function hindrance({ clock }: OperationContext, node: NodeApi, wanted: string): string {
  const { left = [] } =
    drainedHosts(node, { wallMs: clock.wallMs(), offsetOf: zoneOffset }).find(
      ({ host, isDone }) => !isDone && (host.name === wanted || host.id === wanted),
    ) ?? {};
  if (left.length === 0) return 'look with `trellis doctor` on it';
  return [`the drain goes on: ${leftWords(left)}`, ...todosOf(left)].join('; ');
}
