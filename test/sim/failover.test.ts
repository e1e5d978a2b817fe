/**
 * Simulates failover of non-exclusive services with complete nodes, and checks failover time, overlap and the limit on
 * moves.
 */
import { describe, expect, test } from 'vitest';
import type { ObjectId } from '../../crdt/ids.ts';
import { defaultConfig } from '../../daemon/base/config.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { serviceLeaves, TrellisWorld } from './trellis-world.ts';

const ids = { service: 'a'.repeat(16) as ObjectId, role: 'b'.repeat(16) as ObjectId };
/** Covers failure detection, a 3 s hold-down and the container start. The documented time for `failover-shared` is 10 s. */
const failoverWithinMs = 10_000;
/** How long an instance may run twice after a network partition heals. */
const overlapMs = 15_000;

/** Creates a cluster in which an operator has deployed `count` instances of one service. */
function running(
  seed: number,
  nodeCount: number,
  count: number,
  config = defaultConfig,
): TrellisWorld {
  const world = new TrellisWorld({ seed, nodeCount, config });
  world.converge({ withinMs: 10_000 });
  const spec = {
    name: 'site',
    role: 'web',
    image: 'demo',
    count: { perRole: { min: count, max: count } },
  };
  let problem: ClusterError | null = null;
  world.node(0).edit(serviceLeaves(spec, ids), (result) => {
    if (result instanceof ClusterError) problem = result;
  });
  world.run({ forMs: 1_000 });
  world.node(0).apply((error) => (problem ??= error));
  world.run({ forMs: 5_000 });
  expect(problem).toBeNull();
  for (let slot = 0; slot < count; slot++)
    expect(world.hostsRunning(`site-${slot}`)).toHaveLength(1);
  return world;
}

function owner(world: TrellisWorld, instance: string): number {
  const [index] = world.hostsRunning(instance);
  if (index === undefined) throw new Error(`${instance} is not running on any host`);
  return index;
}

/** Measures, since `sinceMs`, how long an instance ran on more than one host and the longest time that it ran on none. */
function timeline(
  world: TrellisWorld,
  instance: string,
  sinceMs: number,
): { overlapMs: number; gapMs: number } {
  const on = new Set<number>();
  let [overlap, gap, lastMs] = [0, 0, sinceMs];
  const account = (atMs: number): void => {
    const forMs = atMs - Math.max(lastMs, sinceMs);
    if (forMs > 0 && on.size > 1) overlap += forMs;
    if (forMs > 0 && on.size === 0) gap = Math.max(gap, forMs);
    lastMs = atMs;
  };
  for (const change of world.engineChanges.filter((one) => one.instance === instance)) {
    account(change.atMs);
    if (change.isRunning) on.add(change.host);
    else on.delete(change.host);
  }
  account(world.nowMs);
  return { overlapMs: overlap, gapMs: gap };
}

describe('failover of non-exclusive services', () => {
  test('starts no substitute while failover is manual', () => {
    const world = running(1, 3, 1);
    const victim = owner(world, 'site-0');
    const set = (value: string | null): void => {
      const puts = [
        { object: 'settings', pointer: '/needs', value: 7 },
        { object: 'settings', pointer: '/failover', value },
      ] as const;
      for (const put of puts) {
        world
          .node((victim + 1) % 3)
          .edit([put], (result) => expect(result).not.toBeInstanceOf(ClusterError));
        world.run({ forMs: failoverWithinMs });
      }
    };
    set('manual');
    world.crash(victim, 'power');
    world.run({ forMs: 60_000 });
    expect(world.hostsRunning('site-0')).toEqual([]);
    set(null);
    expect(world.hostsRunning('site-0')).toHaveLength(1);
  });

  test('moves an instance within 10 s when its host loses power, and moves only that instance back when the host returns', () => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const world = running(seed, 5, 3);
      const others = ['site-1', 'site-2'].map((name) => [name, owner(world, name)] as const);
      const victim = owner(world, 'site-0');
      const cutMs = world.nowMs;
      world.crash(victim, 'power');
      const isBack = world.runUntil(() => world.hostsRunning('site-0').length === 1, {
        withinMs: failoverWithinMs,
      });
      expect(isBack).toBe(true);
      expect(owner(world, 'site-0')).not.toBe(victim);
      world.run({ forMs: 30_000 });
      const returnedMs = world.nowMs;
      world.start(victim);
      world.run({ forMs: 30_000 });
      expect(world.hostsRunning('site-0')).toEqual([victim]);
      // The instance ran twice only while its original host was showing that it can run it again. Nothing else moved or
      // restarted.
      expect(timeline(world, 'site-0', returnedMs).overlapMs).toBeLessThan(overlapMs);
      expect(timeline(world, 'site-0', cutMs).gapMs).toBeLessThan(failoverWithinMs);
      for (const [name, host] of others) {
        if (host !== victim)
          expect(
            world.engineChanges.filter((one) => one.instance === name && one.atMs > cutMs),
          ).toEqual([]);
      }
    }
  });

  test('skips the hold-down when the machine does not respond either', () => {
    const gaps = [1, 2, 3, 4, 5].map((seed) => {
      const world = running(seed, 3, 1);
      const cutMs = world.nowMs;
      world.crash(owner(world, 'site-0'), 'power');
      world.run({ forMs: 15_000 });
      expect(timeline(world, 'site-0', cutMs).overlapMs).toBe(0);
      return timeline(world, 'site-0', cutMs).gapMs;
    });
    expect(Math.max(...gaps)).toBeLessThan(5_000);
  });

  test.each(['stall', 'restart', 'packet loss'])(
    'a %s causes no more failovers than with the whole hold-down',
    (fault) => {
      const isFailedOver = (seconds: number, machineProbeMs: number): boolean => {
        const world = running(seconds, 3, 1, { ...defaultConfig, machineProbeMs });
        const victim = owner(world, 'site-0');
        if (fault === 'stall') world.pause(victim, { forMs: seconds * 1_000 });
        else if (fault === 'restart') {
          world.crash(victim, 'kill');
          world.at(world.nowMs + seconds * 1_000, () => world.start(victim));
        } else world.network.options = { ...world.network.options, loss: seconds * 0.05 };
        world.run({ forMs: fault === 'packet loss' ? 120_000 : 12_000 });
        return world.log.count('failover.started') > 0;
      };
      const failovers = (machineProbeMs: number) =>
        [3, 4, 5, 6, 8].filter((seconds) => isFailedOver(seconds, machineProbeMs));
      expect(failovers(defaultConfig.machineProbeMs)).toEqual(failovers(Infinity));
    },
  );

  test('keeps instances running on a partitioned host, and ends the overlap within 15 s after the partition heals', () => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const world = running(seed, 5, 3);
      const victim = owner(world, 'site-0');
      world.isolate(victim);
      world.run({ forMs: 60_000 });
      expect(world.hostsRunning('site-0')).toContain(victim);
      expect(world.hostsRunning('site-0')).toHaveLength(2);
      world.heal();
      world.run({ forMs: overlapMs });
      expect(world.hostsRunning('site-0')).toEqual([victim]);
    }
  });

  test('does not fail over when only the daemon dies, and the next daemon adopts the running containers', () => {
    const world = running(6, 3, 3);
    const victim = owner(world, 'site-0');
    const sinceMs = world.nowMs;
    world.crash(victim, 'kill');
    world.run({ forMs: 1_000 });
    world.start(victim);
    world.run({ forMs: 20_000 });
    expect(world.engineChanges.filter((change) => change.atMs > sinceMs)).toEqual([]);
  });

  test(
    'moves a slot of a flapping host at most 3 times an hour, and runs each slot once after the flapping stops',
    { timeout: 300_000 },
    () => {
      for (const seed of [1, 2]) {
        const world = running(seed, 5, 3);
        const victim = owner(world, 'site-0');
        const sinceMs = world.nowMs;
        for (let i = 0; i < 14; i++) {
          world.isolate(victim);
          world.run({ forMs: 25_000 });
          world.heal();
          world.run({ forMs: 25_000 });
        }
        expect(world.nowMs - sinceMs).toBeLessThan(3_600_000);
        const moves = world.engineChanges.filter(
          (change) =>
            change.instance === 'site-0' &&
            change.isRunning &&
            change.atMs > sinceMs &&
            change.host !== victim,
        );
        expect(moves.length).toBeGreaterThan(0);
        expect(moves.length).toBeLessThanOrEqual(3);
        world.expectEvent('failover.limited');
        world.run({ forMs: overlapMs });
        for (const instance of ['site-0', 'site-1', 'site-2'])
          expect(world.hostsRunning(instance)).toHaveLength(1);
        expect(world.hostsRunning('site-0')).toEqual([victim]);
      }
    },
  );

  test('delays failover when half of the hosts become unreachable, so that nothing runs twice for long', () => {
    const world = running(8, 6, 6);
    const sinceMs = world.nowMs;
    world.partition([0, 1, 2], [3, 4, 5]);
    world.run({ forMs: 12_000 });
    world.expectEvent('failover.brake');
    expect(world.engineChanges.filter((change) => change.atMs > sinceMs)).toEqual([]);
    world.heal();
    world.run({ forMs: 2 * overlapMs });
    for (let slot = 0; slot < 6; slot++) expect(world.hostsRunning(`site-${slot}`)).toHaveLength(1);
  });

  test('does not let an isolated host in a cluster of five take over any instance', () => {
    for (const seed of [9, 10, 11, 12, 13, 14]) {
      const world = running(seed, 5, 5);
      world.isolate(4);
      const before = world.engines[4]?.running();
      world.run({ forMs: 120_000 });
      expect(world.engines[4]?.running()).toEqual(before);
    }
  });
});
