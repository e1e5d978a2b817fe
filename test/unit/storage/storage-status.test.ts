import { expect, test } from 'vitest';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import { StorageStatus } from '../../../plugins/storage/host/storage-status.ts';
import { freshState } from '../../../plugins/storage/host/state.ts';

function replica(settings = {}) {
  const id = 'ab'.repeat(8) as ObjectId;
  const desired = {
    id,
    name: 's',
    driver: 'sync',
    path: '/s',
    lease: 'l',
    epoch: null,
    active: null,
    ...settings,
  } as const;
  const state = { ...freshState(id), role: 'copy', epoch: 3, version: 5 } as const;
  const status = new StorageStatus({ self: 'bb'.repeat(16) as HostId, desired, state });
  const host = 'aa'.repeat(16) as HostId;
  const hear = (version: number, nowMs: number, ageMs = 0, epoch = 3): void => {
    const row = { name: 's', id, state: 'active', epoch, version, reason: null, bytes: 7 };
    status.learn(
      [{ host, ageMs, fact: { v: 1, storage: [row] } as unknown as StorageFact }],
      nowMs,
    );
  };
  return { status, hear, host };
}

test('does not list a replica as failed after a failover because of the previous primary', () => {
  const { status, hear } = replica();
  hear(5, 0);
  status.fault = 'HOST_UNREACHABLE';
  hear(1, 2_000, 0, 4);
  expect(status.row(2_000)).toMatchObject({ state: 'replica', isInSync: false, reason: null });
});

test('does not list a replica that can take over as failed because its primary is unreachable', () => {
  const { status, hear } = replica();
  hear(5, 0);
  status.fault = 'HOST_UNREACHABLE';
  expect(status.row(0)).toMatchObject({ state: 'replica', isInSync: true });
  hear(9, 20_000);
  expect(status.row(20_000)).toMatchObject({ state: 'failed', isInSync: false });
});

test('allows a replica more lag with a longer replication interval', () => {
  const { status, hear } = replica({ intervalMs: 30_000 });
  hear(5, 0);
  hear(6, 35_000);
  expect(status.fitness().isFit).toBe(true);
  hear(7, 45_000);
  expect(status.fitness().isFit).toBe(false);
});

test('reports the age of the data after a failover, and how long the previous primary kept writing', () => {
  const { status, hear, host } = replica();
  hear(5, 10_000);
  hear(8, 13_000);
  hear(8, 15_000, 2_000);
  expect(status.failover({ monotonicMs: 15_000, wallMs: 1_015_000 })).toEqual({
    host,
    epoch: 3,
    atMs: 1_015_000,
    dataAtMs: 1_009_000,
    missingMs: 4_000,
  });
});

test('does not call a replica in sync before it has heard from the primary', () => {
  const { status, hear } = replica();
  status.receivedAtMs = 1_000;
  expect(status.row(0)).toMatchObject({
    isInSync: false,
    lagMs: null,
    hasReplica: true,
    receivedAtMs: 1_000,
  });
  hear(5, 0);
  expect(status.row(0)).toMatchObject({ isInSync: true, lagMs: 0, bytes: 7 });
});

test('counts the time in which the primary held the lease without reporting as lag', () => {
  const { status, hear } = replica();
  hear(5, 0);
  status.learn([], 30_000, 0);
  expect(status.row(30_000)).toMatchObject({ isInSync: false, lagMs: 30_000 });
});

test('confirms a standby up to the last moment at which its version had every write', () => {
  const { status, host } = replica();
  const confirm = (version: number, lookedMs: number, standby: object) => {
    status.state = { ...status.state, role: 'active', version };
    status.lookedMs = lookedMs;
    const row = { id: status.desired.id, state: 'replica', epoch: 3, ...standby };
    const fact = { v: 1, storage: [row] } as unknown as StorageFact;
    return status.confirmedCopies([{ host, ageMs: 60_000, fact }], lookedMs + 100);
  };
  expect(confirm(5, 1_000, { version: 5 })).toEqual([{ host, ageMs: 100 }]);
  // Without writes, even an offline standby stays current.
  expect(confirm(5, 50_000, { version: 5 })).toEqual([{ host, ageMs: 100 }]);
  expect(confirm(6, 53_000, { version: 5 })).toEqual([{ host, ageMs: 3_100 }]);
  expect(confirm(6, 54_000, { version: 4 })).toEqual([]);
  expect(confirm(6, 54_000, { version: 6, epoch: 2 })).toEqual([]);
  expect(confirm(6, 54_000, { version: 6, state: 'absent' })).toEqual([]);
});

test('marks a replica as new from its initial copy until it is first in sync', () => {
  const { status, hear } = replica();
  const copied = status.state;
  status.state = { ...copied, role: 'none' };
  hear(5, 0);
  status.row(0);
  hear(6, 1_000);
  hear(9, 20_000);
  status.state = copied;
  expect(status.row(20_000)).toMatchObject({ isInSync: false, isNew: true });
  status.state = { ...copied, version: 9 };
  expect(status.row(20_000).isInSync).toBe(true);
  hear(10, 21_000);
  hear(12, 40_000);
  expect(status.row(40_000).isInSync).toBe(false);
  expect(status.row(40_000)).not.toHaveProperty('isNew');
});
