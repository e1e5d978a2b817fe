/** Tests in the simulator that the failure detector notices dead hosts quickly and rarely declares live ones dead. */
import { describe, expect, test } from 'vitest';
import type { NodeId } from '../../crdt/ids.ts';
import { disagreement, MembershipWorld } from './membership-node.ts';

const seeds = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

function settled(seed: number, nodeCount: number, network: object = {}): MembershipWorld {
  const world = new MembershipWorld({ seed, nodeCount, network });
  world.converge({ withinMs: 10_000 });
  world.run({ forMs: 5_000 });
  world.changes.length = 0;
  return world;
}

/** Isolates the last node and returns the milliseconds until every other node declares it dead. */
function detectionMs(world: MembershipWorld, withinMs: number): number {
  const [victim, sinceMs] = [world.nodeCount - 1, world.nowMs];
  world.isolate(victim);
  const others = world.up().filter((index) => index !== victim);
  const isDone = world.runUntil(() => others.every((by) => world.status(by, victim) === 'dead'), {
    withinMs,
  });
  if (!isDone) throw new Error(`seed ${world.seed}: not declared dead within ${withinMs} ms`);
  return world.nowMs - sinceMs;
}

describe('failure detector', () => {
  test('has no peers and nothing pending in a single-node cluster', () => {
    const world = new MembershipWorld({ seed: 1, nodeCount: 1 });
    world.run({ forMs: 60_000 });
    expect(world.node(0).membership.list()).toEqual([]);
    expect(world.pending()).toBeNull();
  });

  test.each([
    [2, 5_000],
    [3, 5_000],
    [5, 5_500],
  ])(
    'declares an isolated node out of %i dead everywhere within %i ms, typically 3 s, and the node refutes that when it returns',
    (nodeCount, withinMs) => {
      const took = seeds(25).map((seed) => {
        const world = settled(seed, nodeCount);
        const ms = detectionMs(world, withinMs);
        world.run({ forMs: 5_000 });
        world.heal();
        world.converge({ withinMs: 5_000 });
        expect(world.expectEvent('membership.refuted')).toBeGreaterThan(0);
        return ms;
      });
      expect(took.sort((a, b) => a - b)[12]).toBeLessThan(3_800);
    },
  );

  test.each([
    [20, 7_000],
    [50, 8_000],
  ])('declares an isolated node out of %i dead everywhere within %i ms', (nodeCount, withinMs) => {
    const world = settled(3, nodeCount);
    detectionMs(world, withinMs);
    world.heal();
    world.converge({ withinMs: 10_000 });
  });

  test('detects a killed process just as fast, and accepts it again after a restart with a higher incarnation', () => {
    const world = settled(4, 3);
    world.crash(2);
    expect(world.runUntil(() => world.pending() === null, { withinMs: 4_000 })).toBe(true);
    expect(world.status(0, 2)).toBe('dead');
    world.start(2);
    world.converge({ withinMs: 3_000 });
    expect(world.node(2).membership.incarnation).toBeGreaterThan(0);
  });

  test('does not declare a node dead if it restarts within two seconds', () => {
    const world = settled(5, 5);
    world.crash(2);
    world.run({ forMs: 500 });
    world.start(2);
    world.converge({ withinMs: 5_000 });
    expect(world.changesTo('dead', 2)).toEqual([]);
  });

  test('immediately marks a member that shuts down as left instead of dead, and lets it return', () => {
    const world = settled(6, 4);
    world.stop(3);
    world.run({ forMs: 300 });
    expect([0, 1, 2].map((by) => world.status(by, 3))).toEqual(['left', 'left', 'left']);
    world.run({ forMs: 20_000 });
    expect(world.changesTo('dead')).toEqual([]);
    world.start(3);
    world.converge({ withinMs: 3_000 });
  });

  test('keeps both members alive during a one-way partition, because the other two reach them', () => {
    const world = settled(7, 4);
    world.partition([0], [1], { bothWays: false });
    world.run({ forMs: 120_000 });
    expect(world.changesTo('dead')).toEqual([]);
    expect(world.status(0, 1)).toBe('alive');
    expect(world.status(1, 0)).toBe('alive');
  });

  test('marks only the other half as dead when the cluster splits in two', () => {
    const world = settled(8, 6);
    world.partition([0, 1, 2], [3, 4, 5]);
    world.run({ forMs: 40_000 });
    for (const by of [0, 1, 2]) {
      const seen = [0, 1, 2, 3, 4, 5].map((about) => world.status(by, about));
      expect(seen.join(' ')).toBe('alive alive alive dead dead dead');
    }
    world.heal();
    world.converge({ withinMs: 5_000 });
  });

  test('converges as soon as a link stops flapping, and keeps incarnation numbers small', () => {
    const world = settled(9, 5);
    for (let i = 0; i < 20; i++) {
      world.isolate(4);
      world.run({ forMs: 4_000 });
      world.heal();
      world.run({ forMs: 3_000 });
    }
    world.converge({ withinMs: 10_000 });
    expect(world.node(4).membership.incarnation).toBeLessThan(100);
    expect(
      world
        .changesTo('dead')
        .filter((change) => change.by !== 4)
        .every((change) => change.node === world.ids[4]),
    ).toBe(true);
  });

  test('does not declare peers dead because the local node was paused', () => {
    for (const seed of seeds(20)) {
      const world = settled(seed, 5);
      world.pause(2, { forMs: 20_000 });
      world.run({ forMs: 20_000 });
      expect(world.status(0, 2)).toBe('dead');
      const sinceMs = world.nowMs;
      world.converge({ withinMs: 5_000 });
      world.expectEvent('membership.starved');
      const accusations = world.changes.filter(
        (change) => change.by === 2 && change.atMs >= sinceMs && change.status === 'dead',
      );
      expect(accusations).toEqual([]);
      for (const about of [0, 1, 3, 4]) expect(world.changesTo('dead', about)).toEqual([]);
    }
  });

  test('does not declare other nodes dead when one node is repeatedly starved of CPU', () => {
    const world = settled(10, 5);
    for (let i = 0; i < 30; i++) {
      world.pause(1, { forMs: 1_500 });
      world.run({ forMs: 2_200 });
    }
    expect(world.changesTo('dead').filter((change) => change.node !== world.ids[1])).toEqual([]);
  });

  test('notices failures on a node that stalls briefly all the time', () => {
    for (const seed of seeds(5)) {
      const world = settled(seed, 5);
      for (const node of [1, 2, 3, 4]) world.pause(node, { forMs: 600_000 });
      for (let i = 0; i < 60; i++) {
        world.pause(0, { forMs: 800 });
        world.run({ forMs: 1_500 });
      }
      expect([1, 2, 3, 4].map((node) => world.status(0, node))).toEqual(Array(4).fill('dead'));
    }
  });

  test('declares no live node dead in 20 node-hours with 10% packet loss', () => {
    for (const nodeCount of [2, 3, 5]) {
      const world = settled(nodeCount, nodeCount, { loss: 0.1, jitterMs: 20 });
      world.run({ forMs: 2 * 3_600_000 });
      expect(world.changesTo('dead')).toEqual([]);
    }
  });

  test('rarely and only briefly declares live nodes dead with 30% loss, duplicates and reordering, and still detects real failures', () => {
    const rough = { loss: 0.3, duplicate: 0.3, reorder: 0.3, jitterMs: 20 };
    for (const seed of seeds(5)) {
      const world = settled(seed, 5, rough);
      world.run({ forMs: 600_000 });
      expect(world.changesTo('dead').length).toBeLessThan(3);
      world.converge({ withinMs: 20_000 });
      detectionMs(world, 15_000);
      world.heal();
      expect(world.runUntil(() => disagreement(world) === null, { withinMs: 30_000 })).toBe(true);
    }
  });

  test('sends about two short messages per second from each idle member of ten', () => {
    const world = settled(12, 10);
    const before = world.ids.map((id) => ({ ...world.network.traffic(id) }));
    world.run({ forMs: 60_000 });
    for (const [index, id] of world.ids.entries()) {
      const traffic = world.network.traffic(id);
      const framesPerS = (traffic.framesSent - (before[index]?.framesSent ?? 0)) / 60;
      const bytesPerS = (traffic.bytesSent - (before[index]?.bytesSent ?? 0)) / 60;
      expect(framesPerS).toBeLessThan(4);
      expect(bytesPerS).toBeLessThan(150);
    }
  });

  test('ignores nodes that are not in the roster', () => {
    const world = settled(13, 2);
    const outsider = 'ab'.repeat(32) as NodeId;
    const { membership } = world.node(0);
    const before = membership.list();
    membership.onFrame(outsider, { k: 'ping', q: 1, i: 1 }, 1e9);
    membership.heard(outsider, 1e9);
    expect(membership.list()).toEqual(before);
    expect(membership.statusOf(outsider)).toBe('dead');
  });
});
