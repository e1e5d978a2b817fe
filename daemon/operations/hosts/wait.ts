/** Waits until a host reaches a state, for `trellis host wait` and for `--wait` on host commands. */
import type { HostState, WaitedAnswer } from '../../answers/host.ts';
import type { HostView } from '../../../crdt/model.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { instanceOf } from '../../plan/data/volume-data.ts';
import { hostFactOf, hostState, instanceRows } from '../../health/state/host-rows.ts';
import { drainedHosts, formatRemaining, todosOf } from '../../health/state/remaining-instances.ts';
import type { NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import { memberOf, type OperationContext } from '../operation.ts';
import { pollUntil } from '../until.ts';
import { reportStep } from '../progress.ts';
import { notFound } from '../../base/only-match.ts';

const unknownHost = 'not known';

/**
 * Waits for a host to reach a state. An unknown host may still join, so it is reported as not found only after the
 * timeout.
 */
export async function waitForHost(
  context: OperationContext,
  given: {
    env?: string | undefined;
    host: string;
    state: HostState;
    healthy?: boolean;
    timeoutMs: number | undefined;
    isProgressing?: () => boolean;
  },
): Promise<WaitedAnswer> {
  const node = memberOf(context, given);
  const startedMs = context.clock.monotonicMs();
  let seen = '';
  let pending: readonly string[] = [];
  const current = (): HostState | null => {
    const host = node.hosts().find(({ name, id }) => name === given.host || id === given.host);
    const state = host === undefined ? null : hostState(node, host);
    pending = given.healthy === true && state === given.state ? unhealthyOn(node, host!) : [];
    const words = pending.length > 0 ? `waiting for ${firstOf(pending)}` : (state ?? unknownHost);
    if (words !== seen) reportStep(context, `${host?.name ?? given.host} is ${words}`);
    seen = words;
    return state;
  };
  await pollUntil(context, {
    timeoutMs: given.timeoutMs,
    isProgressing: () => given.isProgressing?.() === true,
    check: () => (current() === given.state && pending.length === 0 ? true : null),
    timedOut: () =>
      seen === unknownHost
        ? notFound('host', given.host)
        : {
            what: `waiting for ${given.host} to be ${given.state} (it is ${seen})`,
            todo:
              pending.length > 0
                ? `run \`trellis ps --host ${given.host}\``
                : timeoutAdvice(context, node, given.host),
          },
  });
  const waitedMs = Math.round(context.clock.monotonicMs() - startedMs);
  return { host: given.host, state: given.state, waitedMs };
}

/** Lists what keeps a host from being healthy: instances that are not ready, or a plan that it has yet to apply. */
function unhealthyOn(node: NodeApi, host: HostView): readonly string[] {
  const committed = node.committedPlan();
  if (committed === null) return [];
  const { services, hosts } = committed.inputs;
  const planned = hosts.find(({ id }) => id === host.id)?.roles ?? [];
  const isUnplanned = services.some(
    ({ role, count }) =>
      count.perRole === undefined && host.roles.includes(role) && !planned.includes(role),
  );
  if (isUnplanned || hostFactOf(node, host)?.plan !== committed.pointerHash)
    return ['the latest plan'];
  const rows = instanceRows(node, { host });
  const missing = committed.plan.placements
    .filter((one) => one.host === host.id)
    .map(instanceOf)
    .filter((name) => !rows.some(({ instance }) => instance === name));
  const unready = rows.filter(
    ({ condition }) => !['running', 'standby', 'stopped', 'done'].includes(condition),
  );
  return [...missing, ...unready.map(({ instance }) => instance)];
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
