import { expect, test } from 'vitest';
import { FailingSlots } from '../../../daemon/plan/rollout/failing-slots.ts';
import type { Goal } from '../../../daemon/plan/rollout/rollout-goals.ts';
import type { ReportedInstance } from '../../../daemon/plan/host-reports.ts';
import { serviceOf } from '../../property/plan/plan-arbitraries.ts';

const service = serviceOf(0, {});
const goal = { wanted: { service, revision: 'new', isFormer: false }, change: { number: 1 } };
const report = (revision: string, health: string, more = {}) => ({
  host: { id: 'h1' },
  isDead: false,
  instance: {
    serviceId: service.id,
    instance: revision,
    revision,
    state: 'running',
    health,
    ...more,
  },
});

/** Feeds in the reports one second apart, and returns whether the new version counts as failed after the last one. */
function isGivenUp(...looks: readonly (readonly object[])[]): boolean {
  const failing = new FailingSlots();
  const found = looks.map((reports, second) =>
    failing.look([goal as Goal], reports as ReportedInstance[], second * 1_000),
  );
  return found.at(-1)?.length === 1;
}

const [healthy, unhealthy] = [report('new', 'healthy'), report('new', 'unhealthy')];

test('fails a new instance immediately if it was ready and then fails its health check', () => {
  expect(isGivenUp([healthy], [unhealthy, report('old', 'healthy')])).toBe(true);
  // This also applies once the host is due to restore the previous version in that slot.
  expect(isGivenUp([healthy], [report('new', 'unhealthy', { isDue: true })])).toBe(true);
});

test('gives a restarted instance as long as its health check is starting', () => {
  const exited = report('new', 'none', { state: 'exited' });
  const starting = Array.from({ length: 600 }, () => [report('new', 'starting')]);
  expect(isGivenUp([exited], ...starting)).toBe(false);
  expect(isGivenUp([exited], ...starting, [unhealthy])).toBe(true);
});

test('gives a new instance time if it is starting, has restarted, or fails along with the previous version', () => {
  expect(isGivenUp([unhealthy], [unhealthy])).toBe(false);
  expect(isGivenUp([healthy], [report('new', 'starting')], [unhealthy])).toBe(false);
  expect(isGivenUp([healthy], [report('new', 'unhealthy', { restarts: 1 })])).toBe(false);
  expect(isGivenUp([healthy], [unhealthy, report('old', 'unhealthy')])).toBe(false);
});
