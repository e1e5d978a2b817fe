import { expect, test } from 'vitest';
import { BenchWorld, db } from './bench-world.ts';

test('a host with a stale replica takes over only by force', () => {
  const world = new BenchWorld({ hosts: 3 });
  const [holder, , stale] = world.hosts;
  const [first, , last] = world.ids;
  world.leases = world.leases.map((lease) => ({
    ...lease,
    candidates: [first!],
    forceable: [last!],
  }));
  world.begin();
  world.run(2_000);
  expect(world.holder()).toBe(holder);
  holder!.isAlive = false;
  // The stale host does not acquire the lease on its own.
  world.run(10_000);
  expect(world.holder()).toBeNull();
  const id = stale!.command({ kind: 'force-active', name: db, of: world.ids[0]! });
  world.run(10_000);
  expect(stale!.replies.get(id)).toMatchObject({ isOk: true });
  expect(world.holder()).toBe(stale);
  world.run(5_000);
  expect(world.holder()).toBe(stale);
});

test('a forced takeover names a holder that is still alive, even without recent hints from it', () => {
  const world = new BenchWorld({ hosts: 3 });
  const [holder, , other] = world.hosts;
  world.begin();
  world.run(2_000);
  expect(world.holder()).toBe(holder);
  world.lose = ({ message }) => message.kind === 'learn';
  const id = other!.command({ kind: 'force-active', name: db, of: holder!.self });
  world.run(120_000);
  expect(other!.replies.get(id)).toMatchObject({
    code: 'LEASE_BUSY',
    details: { holder: holder!.self },
  });
  expect(world.holder()).toBe(holder);
});

test('a host that is neither a candidate nor has a stale replica cannot take the lease, even by force', () => {
  const world = new BenchWorld({ hosts: 3 });
  world.leases = world.leases.map((lease) => ({ ...lease, candidates: [world.ids[0]!] }));
  world.begin();
  const id = world.hosts[1]!.command({ kind: 'force-active', name: db, of: world.ids[0]! });
  expect(world.hosts[1]!.replies.get(id)).toMatchObject({ isOk: false, code: 'LEASE_DENIED' });
});

test('a forced takeover that names a previous holder does not displace the current one', () => {
  for (const isCut of [false, true]) {
    const world = new BenchWorld({ hosts: 3 });
    const [first, second, third] = world.hosts;
    world.begin();
    world.run(2_000);
    expect(world.holder()).toBe(first);
    // The lease fails over, but the operator still names the first holder.
    world.lose = ({ from, to }) => from === first!.self || to === first!.self;
    world.run(10_000);
    expect(world.holder()).toBe(second);
    // The other hosts are waiting for the lease to expire, so a forced attempt behaves like a normal one here.
    world.leases = world.leases.map((lease) => ({ ...lease, candidates: [...world.ids] }));
    if (isCut) second!.isAlive = false;
    const id = third!.command({ kind: 'force-active', name: db, of: first!.self });
    world.run(1_000);
    expect(third!.replies.get(id)).toMatchObject({
      code: 'LEASE_BUSY',
      details: { holder: second!.self },
    });
  }
});
