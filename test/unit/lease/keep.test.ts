/** Tests workloads that may run without their lease (`onLoss: keep`), including after the guard has lost its state. */
import { expect, test } from 'vitest';
import { leaseStatus } from '../../../daemon/lease/status.ts';
import { EventContext } from '../../../daemon/lease/event-context.ts';
import type { GateState } from '../../../daemon/lease/holder/gate.ts';
import { Lease } from '../../../daemon/lease/holder/lease.ts';
import type { OnLoss } from '../../../daemon/lease/model.ts';
import { newShared } from '../../../daemon/lease/shared.ts';
import type { Learn } from '../../../daemon/lease/wire/messages.ts';
import { BenchWorld, db, env, hostId, leaseOf, SeededRandom } from './bench-world.ts';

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
  const statusOf = (onLoss: OnLoss, state: GateState): number => {
    const now = { monoMs: 0, authorityMs: 0 };
    const self = hostId(0);
    const start = { self, env, durable: [], volatile: null, bootMonoMs: 0, isFreshBoot: true };
    const lease = new Lease(db, newShared(start, new SeededRandom(1), now));
    lease.take(leaseOf({ onLoss }));
    lease.gate.resume({ state, epoch: 3, isEmpty: false, untilMs: 0 });
    const owner = { host: hostId(1), session: '' };
    const learn: Learn = {
      kind: 'learn',
      env,
      name: db,
      owner,
      epoch: 7,
      state: 'active',
      remainMs: 0,
    };
    lease.hints.onLearn(owner.host, learn, new EventContext(self, 0));
    return leaseStatus(lease, null, now, 0).epoch;
  };
  expect([statusOf('keep', 'open'), statusOf('keep', 'closed'), statusOf('stop', 'open')]).toEqual([
    3, 7, 7,
  ]);
});
