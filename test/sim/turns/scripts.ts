/**
 * Scripted rollout scenarios that random faults do not reach. Each passes with the real code, and throws if an
 * invariant is violated or an expected event does not happen.
 */
import type { ObjectId } from '../../../crdt/ids.ts';
import { imageNamed } from '../sim-image.ts';
import { SimRandom } from '../sim-random.ts';
import type { ChangedService } from './changed-services.ts';
import { RolloutWorld } from './rollout-world.ts';

const agent: ChangedService = {
  name: 'agent',
  id: '1'.repeat(16) as ObjectId,
  maxUnavailable: 1,
  isNewFirst: false,
  watchMs: 1_000,
  spec: {
    name: 'agent',
    role: 'web',
    image: imageNamed(1, 'good'),
    count: { perHost: { min: 1, max: 1 } },
    update: { maxUnavailable: 1, order: 'stop-first', watchMs: 1_000 },
  },
};

/**
 * A new rollout coordinator has no acknowledgments yet. Giving those hosts a step as if their instances were down is
 * usually harmless, because a host declines it for a ready instance. It causes an outage if a host accepts the step
 * while its instance is starting, stalls, and acts on it once the instance is ready.
 */
function stalledHost(): void {
  const random = new SimRandom('stalled host');
  const world = new RolloutWorld({ seed: 1, swarm: { nodeCount: 5 }, random, services: [agent] });
  world.lease.rest();
  world.run({ forMs: 20_000 });
  const others = world.up().filter((host) => world.lease.epochOf(host) === null);
  const instanceAt = (host: number) => world.engines[host]?.truth()[0];
  const previous = instanceAt(0)?.revision;
  const isPrevious = (host: number): boolean => instanceAt(host)?.revision === previous;
  const isLeaving = (host: number): boolean =>
    isPrevious(host) && instanceAt(host)?.isMissing === true;

  world.edit(0, agent.id, { image: imageNamed(2, 'good') });
  const isHalfWay = (): boolean => !world.up().every(isPrevious) && others.some(isLeaving);
  world.runUntil(isHalfWay, { withinMs: 60_000 });
  const dead = others.find(isLeaving);
  const stalled = others.find((host) => host !== dead && isPrevious(host));
  const next = others.find((host) => host !== dead && host !== stalled);
  if (dead === undefined || stalled === undefined || next === undefined)
    throw new Error('the change is not half-way');
  // Keep the one slot that is allowed to be unavailable down.
  world.crash(dead);

  world.engines[stalled]?.warmUp(instanceAt(stalled)?.instance ?? '', 1_500);
  world.run({ forMs: 500 });
  world.lease.handTo(next);
  for (const host of world.up()) world.node(host).changed();
  // The host runs long enough to hear from the new coordinator, and pauses before its next reconciliation.
  world.run({ forMs: 20 });
  world.pause(stalled, { forMs: 2_000 });
  world.run({ forMs: 10_000 });

  world.start(dead);
  world.converge({ withinMs: 60_000 });
}

export const rolloutScripts: Readonly<Record<string, () => void>> = { 'stalled-host': stalledHost };
