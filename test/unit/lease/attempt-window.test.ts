import { describe, expect, test } from 'vitest';
import { AttemptWindow, windowLimits } from '../../../daemon/lease/holder/attempt-window.ts';
import { Agents } from '../../../daemon/lease/holder/agents.ts';
import type { CoreStart } from '../../../daemon/lease/core-api.ts';
import { newShared } from '../../../daemon/lease/shared.ts';
import { EventContext } from '../../../daemon/lease/event-context.ts';
import { hostId, leaseOf, SeededRandom } from './bench-world.ts';
import { BusyWorld } from './busy-world.ts';

const { windowMax, windowMin, halvedMsMin } = windowLimits;

/** Adds the leases numbered `from` to `to`, spreading the preferred candidate evenly across hosts. */
function spread(world: BusyWorld, from: number, to: number): void {
  for (let index = from; index < to; index++) {
    const first = index % world.ids.length;
    const candidates = [...world.ids.slice(first), ...world.ids.slice(0, first)];
    const name = `service/prod/s${index}`;
    world.leases.push(leaseOf({ name, gate: name, traffic: [], candidates }));
  }
}

function busyWorld(hosts: number, leases: number): BusyWorld {
  const world = new BusyWorld({ hosts });
  world.leases = [];
  spread(world, 0, leases);
  return world.begin() as BusyWorld;
}

function heldCount(world: BusyWorld): number {
  const leases = world.hosts.flatMap((host) => host.core.status(host.now()).leases);
  return leases.filter(({ state }) => state === 'active').length;
}

function runUntilHeld(world: BusyWorld, count: number, withinMs: number): void {
  for (let ms = 0; ms < withinMs && heldCount(world) < count; ms += 100) world.run(100);
  expect(heldCount(world)).toBe(count);
}

function lostCount(world: BusyWorld): number {
  const events = world.hosts.flatMap((host) => host.noticesOf('event'));
  return events.filter((notice) => notice.kind === 'event' && notice.event === 'lease.lost').length;
}

describe('many leases at once', () => {
  test.each([3, 5])(
    'are all acquired quickly by %i guards when 500 are added at the same time',
    (hosts) => {
      const world = busyWorld(hosts, 500);
      runUntilHeld(world, 500, 4_000);
      expect(world.count('prepare')).toBeLessThan(500 * hosts * 4);
      expect(lostCount(world)).toBe(0);
    },
  );

  test('do not disturb leases that are already held', () => {
    const world = busyWorld(5, 150);
    runUntilHeld(world, 150, 3_000);
    spread(world, 150, 450);
    world.begin();
    runUntilHeld(world, 450, 4_000);
    expect(lostCount(world)).toBe(0);
  });

  test('fail over quickly when a host that holds a hundred dies', () => {
    const world = busyWorld(5, 500);
    runUntilHeld(world, 500, 4_000);
    world.run(2_000);
    world.kill(world.hosts[0]!);
    world.run(1_000);
    for (let ms = 0; ms < 5_000 && heldBy(world) < 500; ms += 100) world.run(100);
    expect(heldBy(world)).toBe(500);
    expect(lostCount(world)).toBe(0);
  });
});

function heldBy(world: BusyWorld): number {
  const alive = world.hosts.filter(({ isAlive }) => isAlive);
  const leases = alive.flatMap((host) => host.core.status(host.now()).leases);
  return leases.filter(({ state }) => state === 'active').length;
}

describe('the limit on concurrent attempts', () => {
  function full(): { attempts: AttemptWindow; trying: Set<string> } {
    const attempts = new AttemptWindow();
    const trying = new Set<string>();
    for (let index = 0; index < windowMax; index++) {
      expect(attempts.enter(`a${index}`, false)).toBe(true);
      trying.add(`a${index}`);
    }
    return { attempts, trying };
  }

  test('queues further attempts and starts them in order', () => {
    const { attempts, trying } = full();
    for (const name of ['x', 'y', 'x', 'z']) expect(attempts.enter(name, false)).toBe(false);
    const isTrying = (name: string): boolean => trying.has(name);
    expect(attempts.call(isTrying)).toEqual([]);
    trying.delete('a3');
    trying.delete('a5');
    expect(attempts.call(isTrying)).toEqual(['x', 'y']);
    expect(attempts.isWaiting('x')).toBe(false);
    expect(attempts.enter('newcomer', false)).toBe(false);
    expect(attempts.enter('x', false)).toBe(true);
    trying.add('x');
    // `y` never started its attempt, so it loses its place.
    expect(attempts.call(isTrying)).toEqual(['z']);
  });

  test('does not queue a lease that a client is waiting for', () => {
    const { attempts } = full();
    expect(attempts.enter('x', false)).toBe(false);
    expect(attempts.enter('x', true)).toBe(true);
    expect(attempts.isWaiting('x')).toBe(false);
  });

  test("frees an attempt's place regardless of its outcome", () => {
    const { attempts } = full();
    attempts.onEnd('a3', false, 1_000);
    expect(attempts.enter('x', false)).toBe(true);
    attempts.leave('a5');
    expect(attempts.enter('y', false)).toBe(true);
    expect(attempts.enter('z', false)).toBe(false);
  });

  test('frees the place of an attempt whose lease is removed while it is in progress', () => {
    const start = { self: hostId(0), attemptsMax: 1 } as CoreStart;
    const now = { monoMs: 0, authorityMs: 0 };
    const shared = newShared(start, new SeededRandom(1), now);
    const agents = new Agents(shared);
    expect(shared.attempts.enter('lock/one', false)).toBe(true);
    agents.touch(agents.add('lock/one'));
    agents.settleTouched(new EventContext(hostId(0), 0));
    expect(agents.get('lock/one')).toBeUndefined();
    expect(shared.attempts.enter('lock/two', false)).toBe(true);
  });

  test('shrinks once for a group of late responses, and then grows again', () => {
    const attempts = new AttemptWindow();
    attempts.onEnd('a', true, 1_000);
    attempts.onEnd('a', true, 1_000 + halvedMsMin - 1);
    expect(attempts.window).toBe(windowMax / 2);
    for (let at = 2_000; at < 20_000; at += halvedMsMin) attempts.onEnd('a', true, at);
    expect(attempts.window).toBe(windowMin);
    for (let count = 0; count < 100; count++) attempts.onEnd('a', false, 20_000);
    expect(attempts.window).toBe(windowMax);
  });
});
