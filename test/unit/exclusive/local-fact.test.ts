import { expect, test } from 'vitest';
import { LocalLeaseFact } from '../../../daemon/exclusive/local-fact.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import type { LeaseFact } from '../../../daemon/exclusive/facts.ts';

function withoutGuard(parked: readonly object[], yieldsUntilWallMs = (): number | null => null) {
  const clock = new ManualClock();
  const published: LeaseFact[] = [];
  const node = {
    self: { host: 'h1' },
    hosts: () => [],
    facts: () => [],
    leaseGrants: () => null,
    leaseInputs: () => null,
    publishFact: (_topic: string, fact: LeaseFact) => published.push(fact),
  };
  const link = { status: () => null, leasePort: 0, unguarded: () => parked, yieldsUntilWallMs };
  const parts = { member: { node }, link, clock };
  const fact = new LocalLeaseFact(
    parts as unknown as ConstructorParameters<typeof LocalLeaseFact>[0],
  );
  return { clock, published, fact };
}

test('a restarted daemon reports no leases until its guard has had time to respond', async () => {
  const { clock, published, fact } = withoutGuard([]);
  fact.publish();
  expect([published, fact.isWaiting]).toEqual([[], true]);
  await clock.advance(5_000);
  fact.publish();
  expect(published).toMatchObject([{ held: [], gateFault: 'the guard process is not running' }]);
});

test('a daemon keeps reporting the leases that its stopped guard has parked', async () => {
  const lease = { name: 'storage/prod/a', epoch: 4, state: 'parked' };
  const { clock, published, fact } = withoutGuard([lease]);
  fact.look();
  await clock.advance(60_000);
  fact.publish();
  expect(published).toMatchObject([{ held: [lease] }]);
});

test('a yield is published, and keeps an idle host refreshing until it has ended', async () => {
  let untilMs: number | null = 600_000;
  const { clock, published, fact } = withoutGuard([], () => untilMs);
  await clock.advance(5_000);
  fact.publish();
  untilMs = null;
  expect(fact.isWaiting).toBe(true);
  fact.publish();
  expect(published.map((one) => one.yieldsUntilWallMs)).toEqual([600_000, undefined]);
  expect(fact.isWaiting).toBe(false);
});
