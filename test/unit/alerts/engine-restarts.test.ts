/** Restarts of the container engine may follow each other so closely that the alerts never see it running. */
import { expect, test } from 'vitest';
import { AlertTracker } from '../../../daemon/health/alerts/alert-tracker.ts';
import { hostFaults } from '../../../daemon/health/alerts/host-faults.ts';
import { ServiceAlerts } from '../../../daemon/health/alerts/service-alerts.ts';
import { watchedServices } from '../../../daemon/health/alerts/service-problems.ts';
import { FakeCluster } from '../live/fake-cluster.ts';

/** The time of each check, and the number of the outage that it sees. Only the third outage lasts 30 s. */
const checks = [
  [0, 1],
  [20_000, 2],
  [40_000, 3],
  [69_000, 3],
  [70_000, 3],
] as const;
const onlyTheLast = [0, 0, 0, 0, 1];

test('a service has an alert only when one outage of its engine lasts 30 s', async () => {
  const world = await FakeCluster.make(`apiVersion: trellis/v1
services: { db: { role: db, image: x } }`);
  const alerts = new ServiceAlerts();
  const counts = checks.map(([nowMs, outage]) => {
    world.say('db', { state: 'unknown', reason: 'no response', sinceMs: outage });
    return alerts.look(watchedServices(world.node, world.leases), new Map(), nowMs).length;
  });
  expect(counts).toEqual(onlyTheLast);
});

test('a host has an alert only when one outage of its engine lasts 30 s', () => {
  const tracker = new AlertTracker();
  const failure = { plugin: 'docker', item: 'engine', code: 'ENGINE_UNREACHABLE', message: '' };
  const counts = checks.map(([nowMs, outage]) => {
    const failures = [{ ...failure, details: { outage }, isTransient: true }];
    const found = hostFaults({ failures, disabled: new Map() }).map((fault) => ({
      ...fault,
      id: 'engine',
      kind: 'host-fault',
      severity: 'warn' as const,
    }));
    return tracker.look(found, { nowMs, wallMs: nowMs }).raised.length;
  });
  expect(counts).toEqual(onlyTheLast);
});
