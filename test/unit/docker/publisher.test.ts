import { expect, test } from 'vitest';
import type { InstancesFact } from '../../../crdt/facts/instances-fact.ts';
import { StatusPublisher } from '../../../plugins/docker/status/publisher.ts';
import { Timers } from '../../../plugins/timers.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

const old = { instance: 'old-0', state: 'running', health: 'healthy' };
const starting = { instance: 'new-0', state: 'waiting' };
const started = { ...starting, state: 'running' };
const factOf = (instances: object[], more = {}) =>
  ({ engine: { state: 'ok' }, instances, ...more }) as InstancesFact;

function setUp() {
  const clock = new ManualClock();
  const sent: unknown[] = [];
  const publish = (_topic: string, fact: unknown) => void sent.push(fact);
  const publisher = new StatusPublisher({ clock, timers: new Timers(clock), publish });
  publisher.update(factOf([old]), 10);
  expect(sent.splice(0)).toHaveLength(1);
  return { clock, sent, publisher };
}

test('the progress of many starting containers is published once, within three seconds', async () => {
  const { clock, sent, publisher } = setUp();
  publisher.update(factOf([old, starting]), 10);
  await clock.advance(2_900);
  publisher.update(factOf([old, started]), 10);
  expect(sent).toEqual([]);
  await clock.advance(100);
  expect(sent).toMatchObject([{ instances: [old, started] }]);
});

test('a batch ends with the work', () => {
  const { sent, publisher } = setUp();
  publisher.update(factOf([old, started]), 10);
  publisher.update(null, 0);
  expect(sent).toHaveLength(1);
});

test.each([
  ['a failed health check', factOf([{ ...old, health: 'unhealthy' }])],
  ['a draining instance', factOf([{ ...old, isLeaving: true }])],
  ['a removed instance', factOf([])],
  ['a failed start', factOf([old, { ...starting, state: 'failed' }])],
  ['an exclusive instance', factOf([old, { ...starting, lease: 'service/a' }])],
  ['data in a volume', factOf([old], { volumes: [{ hasData: true }] })],
  ['a hung engine', factOf([old], { engine: { state: 'hung' } })],
])('%s is published at once', (_what, fact) => {
  const { sent, publisher } = setUp();
  publisher.update(fact, 10);
  expect(sent).toMatchObject([fact]);
});
