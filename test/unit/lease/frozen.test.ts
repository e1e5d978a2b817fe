/**
 * Tests that a workload frozen by `onLoss: freeze` resumes if no other host held the lease in between, regardless of
 * failed attempts.
 */
import { describe, expect, test } from 'vitest';
import type { Bench, Flight } from './bench-world.ts';
import { BenchWorld } from './bench-world.ts';

/** Sets up a first host that ran the workload, was partitioned, and is the only one that can reacquire the lease. */
function frozen(): { readonly world: BenchWorld; readonly first: Bench } {
  const world = new BenchWorld({ hosts: 3, lease: { onLoss: 'freeze' } }).begin();
  world.runUntil(() => world.holder() !== null, 2_000);
  const [first, ...others] = world.hosts;
  for (const other of others) other.event({ kind: 'daemon', isConnected: false });
  first!.isPopulated = true;
  world.lose = ({ from, to }) => (from === first!.self) !== (to === first!.self);
  world.run(5_000);
  expect(world.holder()).toBeNull();
  expect(first!.gate).toBe('frozen');
  return { world, first: first! };
}

/**
 * Drops the messages that `isLost` selects for `forMs` from the first one, and runs until the first host holds the
 * lease again. Returns the number of attempts.
 */
function acquireAfter(
  { world, first }: ReturnType<typeof frozen>,
  forMs: number,
  isLost: (flight: Flight) => boolean,
): number {
  let sinceMs = Infinity;
  world.sent.length = 0;
  world.lose = (flight) => {
    if (!isLost(flight)) return false;
    sinceMs = Math.min(sinceMs, world.nowMs);
    return world.nowMs - sinceMs <= forMs;
  };
  world.runUntil(() => world.holder() === first, 20_000);
  world.run(500);
  const ballots = world.sent.flatMap(({ message }) =>
    message.kind === 'accept' && message.purpose === 'acquire' ? [message.ballot.counter] : [],
  );
  return new Set(ballots).size;
}

describe('a frozen workload', () => {
  test('resumes after an attempt that only the local voter granted', () => {
    const start = frozen();
    const attempts = acquireAfter(start, 1_000, ({ message }) => message.kind === 'accept');
    expect(attempts).toBe(2);
    expect(start.first.isPopulated).toBe(true);
    expect(start.first.noticesOf('open').at(-1)).toMatchObject({ isResumed: true });
  });

  test('resumes after any number of attempts that a majority granted but whose responses were lost', () => {
    const start = frozen();
    const attempts = acquireAfter(start, 3_000, ({ message }) => message.kind === 'accepted');
    expect(attempts).toBeGreaterThan(2);
    expect(start.first.isPopulated).toBe(true);
    expect(start.first.noticesOf('open').at(-1)).toMatchObject({ isResumed: true });
  });

  test('resumes after a guard restart with intact state', () => {
    const start = frozen();
    start.first.restart({ isIntact: true });
    start.first.event({ kind: 'daemon', isConnected: true });
    acquireAfter(start, 1_000, ({ message }) => message.kind === 'accept');
    expect(start.first.isPopulated).toBe(true);
  });
});
