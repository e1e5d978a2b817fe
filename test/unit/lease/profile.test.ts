/** Tests changing the profile of a held lease, which continues with the margins that it was granted with. */
import { expect, test } from 'vitest';
import { profiles } from '../../../daemon/lease/profiles.ts';
import { BenchWorld, db } from './bench-world.ts';
import type { Bench } from './bench-world.ts';

function held(profile: 'fast' | 'fenced', ttlMsMax = 15_000): { world: BenchWorld; host: Bench } {
  const world = new BenchWorld({ hosts: 3, lease: { profile }, chosen: { ttlMsMax } }).begin();
  world.runUntil(() => world.holder() !== null, 2_000);
  const host = world.holder()!;
  host.effects.length = 0;
  return { world, host };
}

function change(world: BenchWorld, profile: 'fast' | 'fenced'): void {
  for (const host of world.hosts) host.desire({ leases: [{ ...world.leases[0]!, profile }] });
}

const actsOf = (host: Bench) =>
  host.effects.flatMap((effect) => (effect.kind === 'gate' ? [effect.act] : []));

const filesOf = (host: Bench) =>
  host.effects.flatMap((effect) => (effect.kind === 'lease-file' ? [effect] : []));

test.each([
  ['fast', 'fenced'],
  ['fenced', 'fast'],
] as const)(
  'a lease that changes from %s to %s is renewed immediately, and its workload is never frozen',
  (from, to) => {
    // Try the change at different points between two renewals.
    for (let afterMs = 0; afterMs < 4_000; afterMs += 130) {
      const { world, host } = held(from);
      world.run(afterMs);
      change(world, to);
      world.settle();
      expect(host.lease().profile).toBe(to);
      expect(filesOf(host).at(-1)).toMatchObject({ name: db, profile: to });
      world.run(20_000);
      expect(actsOf(host)).toEqual([]);
      expect(host.lease()).toMatchObject({ state: 'active', epoch: 1 });
    }
  },
);

test('the margins of the granted profile apply until a renewal succeeds', () => {
  const { world, host } = held('fast');
  world.run(1_000);
  world.lose = ({ from }) => from === host.self;
  change(world, 'fenced');
  expect(host.lease()).toMatchObject({ state: 'active', profile: 'fast' });
  const { remainMs } = host.lease();
  const leftMs = remainMs! - profiles.fast.freezeBeforeMs;
  world.run(leftMs - 1);
  expect(actsOf(host)).toEqual([]);
  world.run(1);
  expect(actsOf(host)).toEqual(['freeze']);
  world.lose = () => false;
  world.runUntil(() => host.lease().state === 'active', 200);
});

test('a lease that changes its profile is renewed as often as the shorter profile requires', () => {
  for (let afterMs = 1_000; afterMs < 1_400; afterMs += 20) {
    const { world, host } = held('fast');
    world.run(afterMs);
    const changedMs = world.nowMs;
    // The first renewal is lost, and the longer profile would retransmit it only after a second.
    world.lose = ({ from }) => from === host.self && world.nowMs < changedMs + 50;
    change(world, 'fenced');
    world.run(10_000);
    expect(actsOf(host)).toEqual([]);
  }
});
