import { expect, test } from 'vitest';
import { stopDurationMs, stopStages } from '../../../crdt/containers/stop-order.ts';

const service = (name: string, seconds: number, ...dependencies: string[]) => ({
  name,
  stopGraceMs: seconds * 1_000,
  waitFor: Object.fromEntries(dependencies.map((one) => [one, 'started'])),
});

test('a move allows each stage of a project its longest grace period', () => {
  const services = [
    service('db', 60),
    service('app', 10, 'db'),
    service('web', 5, 'app', 'db'),
    service('cron', 20),
  ];
  const names = stopStages(services).map((stage) => stage.map(({ name }) => name));
  expect(names).toEqual([['web', 'cron'], ['app'], ['db']]);
  expect(stopDurationMs(services)).toBe(90_000);
});

test('services that depend on each other stop together', () => {
  expect(stopDurationMs([service('a', 1, 'b'), service('b', 2, 'a')])).toBe(2_000);
});
