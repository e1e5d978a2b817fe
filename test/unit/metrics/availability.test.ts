import { expect, onTestFinished, test } from 'vitest';
import { situationOf } from '../../../daemon/health/situation.ts';
import { hostAvailability } from '../../../plugins/metrics/availability.ts';
import { environmentMetrics } from '../../../plugins/metrics/exporter.ts';
import { PageWorld } from '../../page/world.ts';

test('a new host counts as down only after its first contact or its first minute', async () => {
  const world = await PageWorld.make('shop', { hostCount: 2, startWallMs: Date.now() });
  onTestFinished(() => world.stop());
  const afterJoining = (ms: number) => {
    const { node, leaseApi } = world.host(0);
    const host = node.hosts().find(({ id }) => id !== node.self.host)!;
    const nowMs = host.joinedAtWallMs! + ms;
    const gauge = environmentMetrics(situationOf(node, nowMs, leaseApi), nowMs)
      .find(({ name }) => name.endsWith('host_up'))!
      .samples.find(({ labels }) => labels?.['host'] === host.name);
    return [hostAvailability(node, host, nowMs), gauge?.value];
  };
  expect(afterJoining(1_000)).toEqual(['up', 1]);
  world.sim.crash(1);
  world.pass(30_000);
  expect(afterJoining(30_000)).toEqual(['down', 0]);
  // A restarted observer has had no contact with the other host.
  world.sim.restart(0);
  world.pass(2_000);
  expect(afterJoining(32_000)).toEqual(['unknown', undefined]);
  expect(afterJoining(60_000)).toEqual(['down', 0]);
});
