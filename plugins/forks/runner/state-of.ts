/** Judges a fork's containers from their status. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance } from '../../api.ts';
import type { ForkReport } from '../fact.ts';

export interface Judgment {
  readonly service: string;
  /** `waiting` for another service. `failing` can still recover, for example once its database has started. */
  readonly state: 'ready' | 'starting' | 'waiting' | 'failing' | 'failed';
  readonly text: string;
}

export function judge(wanted: DesiredInstance, instances: readonly InstanceFact[]): Judgment {
  const { service, instance, spec, whenEnded } = wanted;
  const as = (state: Judgment['state'], text: string): Judgment => ({
    service,
    state,
    text: `${service} ${text}`,
  });
  const fact = instances.find((one) => one.instance === instance);
  if (fact === undefined) return as('starting', 'is being created');
  const { state, health, lastEnd, reason, restarts } = fact;
  if (state === 'failed') return as('failing', `cannot start: ${reason}`);
  if (fact.reasonCode === 'dependency') return as('waiting', reason ?? 'is waiting');
  if (fact.spec !== spec) return as('starting', reason ?? 'is being created');
  // An exit can be known before the container's state shows it.
  if (
    whenEnded !== undefined &&
    lastEnd?.exitCode === 0 &&
    (state === 'exited' || whenEnded === 'never')
  )
    return as('ready', 'has finished');
  if (whenEnded === 'never' && lastEnd !== undefined)
    return as('failed', `failed with ${lastEnd.text}`);
  if (lastEnd !== undefined && state !== 'running')
    return as(
      'failing',
      `has exited ${restarts > 1 ? `${restarts} times, last ` : ''}with ${lastEnd.text}`,
    );
  if (health === 'unhealthy')
    return as('failing', `is unhealthy: ${fact.healthAnswer ?? 'its health check fails'}`);
  if (state !== 'running') return as('starting', reason ?? 'is starting');
  if (wanted.isAwaited === true) return as('starting', 'has not finished');
  return health === 'starting' ? as('starting', 'is not healthy yet') : as('ready', 'is running');
}

export function stateOf(
  wanted: readonly DesiredInstance[] | null,
  instances: readonly InstanceFact[],
): Pick<ForkReport, 'state' | 'reason'> {
  if (wanted === null) return { state: 'preparing', reason: null };
  const all = wanted.map((one) => judge(one, instances));
  const failed = all.find(({ state }) => state === 'failed' || state === 'failing');
  if (failed !== undefined) return { state: 'failed', reason: failed.text };
  return {
    state: all.every(({ state }) => state === 'ready') ? 'running' : 'starting',
    reason: null,
  };
}
