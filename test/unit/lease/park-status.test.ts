/** What hosts that are not waiting for a lease report about its park. */
import { describe, expect, test } from 'vitest';
import { BenchWorld, db, env, hostId, leaseOf, type Bench, type Flight } from './bench-world.ts';

/** Hosts 0 to 2 vote, host 3 is the only candidate, and host 4 is neither. */
function parked(): { world: BenchWorld; holder: Bench } {
  const world = new BenchWorld({ hosts: 5, voters: 3 });
  world.leases = [
    leaseOf({ name: `planner/${env}`, gate: null, candidates: world.ids }),
    leaseOf({ candidates: [hostId(3)] }),
  ];
  world.begin().runUntil(() => world.holder() !== null, 2_000);
  const holder = world.holder()!;
  holder.command({ kind: 'park', name: db });
  world.run(7_000);
  expect(holder.lease().state).toBe('parked');
  return { world, holder };
}

function restartAndUnpark(holder: Bench): void {
  holder.restart({ isIntact: true });
  const id = holder.command({ kind: 'unpark', name: db });
  holder.world.run(100);
  expect(holder.replies.get(id)).toMatchObject({ isOk: true });
}

function reported(world: BenchWorld): (string | null)[] {
  const alive = world.hosts.filter(({ isAlive }) => isAlive);
  return alive.map((host) => host.lease().holder?.state ?? null);
}

function expectStaysParked(world: BenchWorld): void {
  for (let second = 0; second < 30; second++) {
    world.run(1_000);
    expect(reported(world)).toEqual(['parked', 'parked', 'parked', 'parked']);
  }
}

describe('a lease that was unparked after a guard restart', () => {
  test.each([0, 30_000])('is not shown as parked if its holder dies %i ms later', (delayMs) => {
    const { world, holder } = parked();
    restartAndUnpark(holder);
    world.run(delayMs);
    holder.isAlive = false;
    world.run(15_000);
    expect(reported(world)).toEqual([null, null, null, null]);
  });

  test('is shown as active by a host that missed the announcement', () => {
    const { world, holder } = parked();
    world.lose = ({ from, message }) => from === holder.self && message.kind === 'learn';
    restartAndUnpark(holder);
    world.run(6_000);
    expect(reported(world)).toEqual(['active', 'active', 'active', 'active', 'active']);
  });

  test('is still shown as parked if its holder dies before a majority has seen a renewal', () => {
    const { world, holder } = parked();
    const isRenewal = ({ message }: Flight): boolean =>
      message.kind === 'accept' && message.purpose === 'renew' && message.name === db;
    world.lose = (flight) => isRenewal(flight) && flight.to !== hostId(2);
    restartAndUnpark(holder);
    holder.isAlive = false;
    world.run(8_000);
    expectStaysParked(world);
  });
});

test('a parked lease is still shown as parked while no host can reach a voter', () => {
  const { world, holder } = parked();
  holder.isAlive = false;
  world.lose = () => true;
  expectStaysParked(world);
});
