/** Tests when a gate must be empty, so that the guard may kill any process in it. */
import { expect, test } from 'vitest';
import { BenchWorld, db } from './bench-world.ts';

function running(lease: ConstructorParameters<typeof BenchWorld>[0]['lease'] = {}): BenchWorld {
  const world = new BenchWorld({ hosts: 3, lease }).begin();
  world.runUntil(() => world.holder()?.gate === 'open', 5_000);
  return world;
}

test("every gate must be empty except the holder's, even while that is paused or parked", () => {
  const world = running();
  const holder = world.holder()!;
  const vacant = () => world.hosts.filter((host) => host.core.isVacant(db));
  const others = world.hosts.filter((host) => host !== holder);
  world.run(1_000);
  expect(vacant()).toEqual(others);
  holder.command({ kind: 'pause', name: db, maxMs: 500 });
  world.settle();
  expect(holder.gate).toBe('frozen');
  expect(vacant()).toEqual(others);
  world.run(1_000);
  holder.command({ kind: 'park', name: null });
  world.run(10_000);
  expect(holder.lease().state).toBe('parked');
  expect(vacant()).toEqual(others);
});

test.each([
  ['stop', true],
  ['freeze', false],
] as const)(
  'whether the gate must be empty after losing the lease with onLoss %s: %s',
  (onLoss, isVacant) => {
    const world = running({ onLoss });
    const holder = world.holder()!;
    holder.isPopulated = true;
    expect(holder.core.isVacant(db)).toBe(false);
    world.lose = ({ from, to }) => from === holder.self || to === holder.self;
    world.runUntil(() => holder.gate === 'frozen', 5_000);
    // The gate is closed, but the workload is still inside.
    expect(holder.core.isVacant(db)).toBe(false);
    world.run(1_000);
    expect(holder.core.isVacant(db)).toBe(isVacant);
  },
);

test('the gate of an unknown lease is not considered empty', () => {
  expect(running().hosts[0]!.core.isVacant('service/prod/none')).toBe(false);
});
