import { expect, test } from 'vitest';
import { FailingSlots } from '../../../daemon/plan/failing-slots.ts';
import type { Goal } from '../../../daemon/plan/goals.ts';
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

/** Each look a second after the one before. Is the new version given up at the last? */
function isGivenUp(...looks: readonly (readonly object[])[]): boolean {
  const failing = new FailingSlots();
  const found = looks.map((reports, second) =>
    failing.look([goal as Goal], reports as ReportedInstance[], second * 1_000),
  );
  return found.at(-1)?.length === 1;
}

const [well, sick] = [report('new', 'healthy'), report('new', 'unhealthy')];

test('a new instance that has served and then fails its check is given up at once', () => {
  expect(isGivenUp([well], [sick, report('old', 'healthy')])).toBe(true);
  // The host wants the former version in that slot by now.
  expect(isGivenUp([well], [report('new', 'unhealthy', { isDue: true })])).toBe(true);
});

test('one that starts anew, or fails together with the former version, has its time', () => {
  expect(isGivenUp([sick], [sick])).toBe(false);
  expect(isGivenUp([well], [report('new', 'starting')], [sick])).toBe(false);
  expect(isGivenUp([well], [report('new', 'unhealthy', { restarts: 1 })])).toBe(false);
  expect(isGivenUp([well], [sick, report('old', 'unhealthy')])).toBe(false);
});
