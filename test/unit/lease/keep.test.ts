/** Tests workloads that may run without their lease (`onLoss: keep`), including after the guard has lost its state. */
import { expect, test } from 'vitest';
import { leaseStatus } from '../../../daemon/lease/status.ts';
import { BenchWorld } from './bench-world.ts';

test('a workload with onLoss: keep is killed once another host has the lease, even if its guard lost its state', () => {
  const world = new BenchWorld({ hosts: 3, lease: { onLoss: 'keep' } }).begin();
  world.runUntil(() => world.holder() !== null, 5_000);
  const [first, second] = world.hosts;
  expect(world.holder()).toBe(first);
  first!.isPopulated = true;
  world.lose = ({ from, to }) => from === first!.self || to === first!.self;
  first!.restart({ isIntact: false });
  world.runUntil(() => second!.lease().state === 'active', 10_000);
  expect(first!.gate).toBe('open');
  expect(first!.isPopulated).toBe(true);
  world.lose = () => false;
  world.run(10_000);
  expect(first!.isPopulated).toBe(false);
  expect(world.holder()).toBe(second);
});

test('a workload with onLoss: keep is reported with its old epoch, even if another host has a newer one', () => {
  const statusOf = (onLoss: string, state: string) =>
    leaseStatus({
      isHolding: false,
      isParked: false,
      hint: { epoch: 7, state: 'active', owner: { host: 'x' } },
      seen: null,
      gate: { onLoss, state, epoch: 3, hasGate: true },
      history: { list: () => [] },
      now: { authorityMs: 0 },
    } as unknown as Parameters<typeof leaseStatus>[0]).epoch;
  expect([statusOf('keep', 'open'), statusOf('keep', 'closed'), statusOf('stop', 'open')]).toEqual([
    3, 7, 7,
  ]);
});
