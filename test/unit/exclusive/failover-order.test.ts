import { expect, test, vi } from 'vitest';
import { isOnlyProgress, storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { bareLease } from '../../../daemon/exclusive/desired.ts';
import { FailoverOrder } from '../../../daemon/exclusive/failover-order.ts';
import type { GuardDesired } from '../../../daemon/lease/guard-api.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import { hostOf, inputsOf, storageOf } from '../../property/plan/plan-arbitraries.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

test('corrects the order of standbys once one has had newer data for half a second', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3']);
  const candidates = ['h3', 'h2', 'h1'].map((name) => node.host(name).id);
  const storage = storageOf(0, { driver: 'sync' });
  const inputs = inputsOf(
    [],
    candidates.map((id, n) => hostOf(n, { id })),
    { storage: [storage] },
  );
  const [lease = ''] = leaseSubjects(inputs).keys();
  node.leaseInputs = () => inputs;
  node.holders.set(lease, { host: candidates[0]!, epoch: 1 });
  const [clock, refresh] = [new ManualClock(), vi.fn<() => void>()];
  const order = new FailoverOrder({ node, clock, refresh });
  const leases = [{ ...bareLease(lease, ''), candidates, isReplicated: true }];
  order.onPushed({ self: node.self.host, leases } as Partial<GuardDesired> as GuardDesired);
  const receive = (host: string, version: number, forMs: number) => {
    node.setFact(storageTopic, host, {
      v: 1,
      storage: [{ id: storage.id, state: 'replica', epoch: 1, version }],
    });
    order.onProgress();
    return clock.advance(forMs);
  };
  await receive('h1', 5, 300);
  await receive('h2', 5, 1_000);
  await receive('h2', 6, 1_000);
  expect(refresh).not.toHaveBeenCalled();
  await receive('h1', 7, 500);
  expect(refresh).toHaveBeenCalledOnce();
});

test.each([
  [{ version: 8, bytes: 10, lagMs: 300 }, true],
  [{ newest: { epoch: 2, version: 9 } }, true],
  [{ newest: { epoch: 3, version: 1 } }, false],
  [{ epoch: 3 }, false],
  [{ isInSync: false }, false],
  [{ lagMs: null }, false],
  [{ state: 'active' }, false],
  [{ fieldOfALaterRelease: 1 }, false],
])('whether %j is only the progress of replication: %s', (change, expected) => {
  const row = {
    id: 'a',
    state: 'replica',
    epoch: 2,
    version: 7,
    bytes: 1,
    lagMs: 0,
    isInSync: true,
  };
  expect(isOnlyProgress({ v: 1, storage: [row] }, { v: 1, storage: [{ ...row, ...change }] })).toBe(
    expected,
  );
});
