/** Tests that `--wait` and alerts leave a service the time that its own limits allow. */
import { beforeEach, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { eventually } from '../../await.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { runOperation } from './fake-node.ts';

const text = `apiVersion: trellis/v1
roles: { web: {} }
services:
  migrate: { role: web, image: 'app:1', count: { perRole: 1 }, restart: never }
  app: { role: web, image: 'app:1', count: { perRole: 1 }, waitFor: { migrate: done } }
`;
const done = {
  state: 'exited',
  isDone: true,
  lastEnd: { atMs: 1, exitCode: 0, text: 'exit code 0' },
} as const;

let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make(text);
});

/** Runs `apply --wait` for five minutes, after which everything is ready. */
async function wait(
  states: Record<string, Partial<InstanceFact>>,
  given: object = {},
): Promise<{ outcome: string; lines: string[] }> {
  for (const [service, state] of Object.entries(states)) world.say(service, state);
  const clock = new ManualClock();
  const lines: string[] = [];
  const around = { node: world.node, clock, onProgress: (line: string) => lines.push(line) };
  const params = { text, wait: true, watchMs: 0, ...given };
  const outcome = runOperation(applyOperations, 'desired/apply', params, around).then(
    () => 'ready',
    (error: { code: string }) => error.code,
  );
  const hasBegun = async (): Promise<boolean> => {
    await clock.advance(0);
    return lines.some((line) => line.startsWith('waiting for'));
  };
  await eventually(hasBegun, { withinMs: 5_000 });
  await clock.advance(5 * 60_000);
  world.say('migrate', done);
  world.say('app', { state: 'running', health: 'healthy' });
  await clock.advance(30_000);
  return { outcome: await outcome, lines };
}

test('waits while a health check is starting, and says so', async () => {
  const { outcome, lines } = await wait({ migrate: done, app: { health: 'starting' } });
  expect(outcome).toBe('ready');
  expect(lines).toContain(`app-0 on ${world.homeOf('app-0')} is starting and is not ready yet`);
});

test('waits while a migration is running, and says so', async () => {
  const { outcome, lines } = await wait({ app: { state: 'waiting' } });
  expect(outcome).toBe('ready');
  expect(lines).toContain('the job migrate is still running');
});

test('keeps an explicit timeout', async () => {
  const starting = { migrate: done, app: { health: 'starting' } } as const;
  expect((await wait(starting, { timeoutMs: 120_000 })).outcome).toBe('TIMED_OUT');
});

test('times out if nothing is in progress', async () => {
  expect((await wait({ migrate: done, app: { state: 'waiting' } })).outcome).toBe('TIMED_OUT');
});

test('does not count a rollout as stalled while its new container is starting', async () => {
  const changed = { text: text.replaceAll('app:1', 'app:2') };
  await runOperation(applyOperations, 'desired/apply', changed, { node: world.node });
  const awaits = () =>
    watchedServices(world.node, null).find(({ service }) => service === 'app')?.awaits;
  world.say('app', { state: 'waiting' });
  expect(awaits()).toBe('app');
  world.say('app', { state: 'running', health: 'starting' });
  expect(awaits()).toBeUndefined();
});
