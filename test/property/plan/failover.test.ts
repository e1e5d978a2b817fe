import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { failedOver } from '../../../daemon/health/load/failovers.ts';
import type { Placement } from '../../../crdt/plan.ts';
import { createWorld } from './failover-world.ts';
import type { World } from './failover-world.ts';

const perRole = (n: number, more = {}) => ({ count: { perRole: { min: n, max: n } }, ...more });
const placement = (world: World, n = 0) => world.placements[n] as Placement;
const kinds = (world: World) => world.events.map((event) => event.kind);

describe('failover of non-exclusive services', () => {
  test('starts one replacement within seconds, and moves back when the original host recovers', () => {
    const world = createWorld(3, [perRole(1)]);
    world.crash(0);
    world.run(9_000);
    expect(world.holders(placement(world))).toHaveLength(1);
    expect(kinds(world)).toEqual(['failover.started']);
    expect(failedOver(world.events[0]!, { subjects: [] })).toEqual([placement(world).serviceName]);
    world.run(60_000);
    expect(world.holders(placement(world))).toHaveLength(1);
    world.recover(0);
    world.run(4_000);
    expect(world.holders(placement(world))).toHaveLength(2);
    world.run(11_000);
    expect(world.holders(placement(world))).toEqual(['h0']);
    expect(kinds(world)).toEqual(['failover.started', 'failover.ended']);
  });

  test('waits five times as long and raises an alert when too many hosts become unreachable at once', () => {
    const world = createWorld(4, [perRole(4)]);
    world.split([0, 1, 1, 1]);
    world.run(4_000 + 14_000);
    // The isolated host reaches no one and takes over nothing. The other three have lost only one host.
    expect(world.events.filter((event) => event.host === 'h0').map((event) => event.kind)).toEqual([
      'failover.brake',
    ]);
    expect(world.holders(placement(world, 0))).toHaveLength(2);
    const five = createWorld(5, [perRole(5)]);
    five.split([0, 0, 1, 1, 1]);
    five.run(4_000 + 14_000);
    expect(five.events.filter((event) => event.kind === 'failover.started')).toEqual([]);
    five.run(30_000);
    for (const one of five.placements) expect(five.holders(one)).toHaveLength(2);
    five.split([]);
    five.run(15_000);
    for (const one of five.placements) expect(five.holders(one)).toHaveLength(1);
  });

  test('waits for the other daemons after a full restart, and eventually replaces a host that does not return', () => {
    const world = createWorld(3, [perRole(3)]);
    const hosts = [0, 1, 2];
    for (const host of hosts) world.crash(host);
    world.run(10_000);
    for (const host of hosts) {
      world.recover(host);
      world.run(5_000);
    }
    expect(kinds(world)).toEqual([]);
    for (const host of hosts) world.crash(host);
    world.run(10_000);
    for (const host of [0, 1]) world.recover(host);
    world.run(22_000);
    expect(kinds(world)).toEqual(['failover.started']);
  });

  test('does not move a service with `relocatable: no`', () => {
    const world = createWorld(3, [perRole(1, { relocatable: 'no' })]);
    world.crash(0);
    world.run(60_000);
    expect(world.holders(placement(world))).toEqual([]);
  });

  test('does not fail over to a host if that would exceed perHost.max or its capacity, or reuse a fixed port', () => {
    for (const more of [
      { count: { perRole: { min: 2, max: 2 }, perHost: { min: 0, max: 1 } } },
      { ports: [{ name: 'http', container: 80, host: 8080 }] },
      { resources: { cpu: 3 } },
    ]) {
      const world = createWorld(2, [{ ...perRole(2), ...more }]);
      world.crash(0);
      world.run(60_000);
      expect(world.holders(placement(world, 0))).toEqual([]);
    }
  });

  test('never moves exclusive services, whichever hosts fail', () => {
    const world = createWorld(3, [
      { isExclusive: true },
      perRole(1),
      { ...perRole(1), follows: 'data' },
    ]);
    const [alone, shared, following] = world.placements as [Placement, Placement, Placement];
    // A service that follows a storage is exclusive only because that storage is.
    world.exclusive = new Set([alone.service, following.service]);
    for (const host of [0, 1, 2, 0]) {
      world.crash(host);
      world.run(30_000);
      world.recover(host);
      world.run(30_000);
    }
    const texts = world.events.map((event) => event.text).join();
    expect(texts).toContain(shared.serviceName);
    expect(texts).not.toMatch(/\b(s0|s2)-0/);
    for (const node of [0, 1, 2]) expect(world.decides(node, alone)).toBe(false);
  });

  test('counts the capacity and ports of instances that a host has already taken over', () => {
    // Two of the services on h0 cannot both fit on the only remaining host.
    for (const more of [
      { resources: { cpu: 3 } },
      { ports: [{ name: 'http', container: 80, host: 8080 }] },
    ]) {
      const world = createWorld(2, [perRole(1, more), perRole(1), perRole(1, more)]);
      world.placements = world.placements.map((one) => ({
        ...one,
        host: placement(world, 0).host,
      }));
      world.crash(0);
      world.run(60_000);
      const taken = world.placements.filter((one) => world.holders(one).length > 0);
      expect(taken.map((one) => one.serviceName)).toContain('s1');
      expect(taken).toHaveLength(2);
    }
  });

  test('stops services with `onIsolation: stop` on an isolated host, and keeps those with `onIsolation: keep`', () => {
    const world = createWorld(3, [perRole(3, { onIsolation: 'stop' }), perRole(3)]);
    world.crash(0);
    world.run(15_000);
    world.split([0, 1, 2]);
    world.run(10_000);
    for (const one of world.placements) {
      const hasStopped = one.serviceName === 's0';
      expect(world.holders(one)).toHaveLength(hasStopped ? 0 : 1);
    }
    world.split([]);
    world.run(10_000);
    for (const one of world.placements) expect(world.holders(one)).toHaveLength(1);
  });

  test('does not let a previously isolated host take over while the others reconnect one by one', () => {
    const world = createWorld(4, [perRole(4)]);
    world.split([0, 1, 1, 1]);
    world.run(60_000);
    world.split([0, 0, 1, 1]);
    world.run(1_000);
    world.split([]);
    world.run(15_000);
    const started = world.events.filter(({ kind }) => kind === 'failover.started');
    expect(started.filter(({ host }) => host === 'h0')).toEqual([]);
  });

  test('does not treat the survivor of two hosts as isolated while its gateway responds', () => {
    const world = createWorld(2, [perRole(2, { onIsolation: 'stop' })]);
    world.crash(0);
    world.run(15_000);
    for (const one of world.placements) expect(world.holders(one)).toEqual(['h1']);
  });

  test('still starts replacements after a delay when several hosts fail at once', () => {
    const world = createWorld(5, [perRole(5)]);
    world.crash(0);
    world.crash(1);
    world.run(60_000);
    const started = world.events.filter((event) => event.kind === 'failover.started');
    expect(started.map((event) => event.text)).toHaveLength(2);
    expect(Math.min(...started.map((event) => event.atMs))).toBeGreaterThanOrEqual(4_000 + 15_000);
  });

  test('moves a slot of a flapping host at most three times an hour', () => {
    const world = createWorld(4, [perRole(1)]);
    for (let i = 0; i < 20; i++) {
      world.crash(0);
      world.run(20_000);
      world.recover(0);
      world.run(20_000);
    }
    expect(kinds(world).filter((kind) => kind === 'failover.started')).toHaveLength(3);
    expect(kinds(world)).toContain('failover.limited');
    world.run(3_600_000);
    world.crash(0);
    world.run(12_000);
    expect(world.holders(placement(world))).toHaveLength(1);
  });

  test('does not count crashes of a container on its new host as additional moves', () => {
    const world = createWorld(4, [perRole(1)]);
    world.crash(0);
    world.run(12_000);
    const [successor] = world.holders(placement(world));
    for (let i = 0; i < 6; i++) {
      world.end(placement(world), 1_000);
      world.run(20_000);
    }
    expect(world.holders(placement(world))).toEqual([successor]);
    // The move limit has not been reached, so the next host failure still triggers a failover.
    world.crash(world.nodes.findIndex(({ host }) => host.name === successor));
    world.run(20_000);
    expect(world.holders(placement(world))).toHaveLength(1);
    expect(kinds(world)).not.toContain('failover.limited');
  });

  test('does not count a move by a new plan as a failover', () => {
    const world = createWorld(3, [perRole(1)]);
    for (let i = 1; i <= 5; i++) {
      const to = world.nodes[i % 3]?.host.id ?? placement(world).host;
      world.placements = [{ ...placement(world), host: to }];
      world.run(10_000);
    }
    world.crash(2);
    world.run(20_000);
    expect(world.holders(placement(world))).toHaveLength(1);
    expect(kinds(world)).not.toContain('failover.limited');
  });

  const fault = fc.oneof(
    fc.record({ kind: fc.constant('crash' as const), host: fc.nat({ max: 4 }) }),
    fc.record({ kind: fc.constant('recover' as const), host: fc.nat({ max: 4 }) }),
    fc.record({
      kind: fc.constant('split' as const),
      groups: fc.array(fc.nat({ max: 1 }), { minLength: 5, maxLength: 5 }),
    }),
    fc.record({ kind: fc.constant('heal' as const) }),
  );
  type Fault = typeof fault extends fc.Arbitrary<infer T> ? T : never;
  const script = fc.array(
    fc.tuple(
      fault,
      fc.integer({ min: 1, max: 80 }).map((quarters) => quarters * 250),
    ),
    { maxLength: 12 },
  );

  function play(steps: readonly [Fault, number][], check: (world: World) => void): World {
    const world = createWorld(5, [perRole(3), perRole(2, { resources: { cpu: 1 } })]);
    for (const [one, forMs] of steps) {
      if (one.kind === 'crash') world.crash(one.host);
      if (one.kind === 'recover') world.recover(one.host);
      if (one.kind === 'split') world.split(one.groups);
      if (one.kind === 'heal') world.split([]);
      world.run(forMs, () => check(world));
    }
    return world;
  }

  test('runs every slot once on its planned host 15 s after any sequence of faults', async () => {
    await fc.assert(
      fc.property(script, (steps) => {
        const world = play(steps, () => {});
        world.split([]);
        for (let n = 0; n < 5; n++) world.recover(n);
        world.run(15_000);
        for (const one of world.placements) {
          const owner = world.nodes.find((node) => node.host.id === one.host);
          expect(world.holders(one)).toEqual([owner?.host.name]);
        }
      }),
      { numRuns: 60 },
    );
  });

  test('emits the same events for the same faults', async () => {
    await fc.assert(
      fc.property(script, (steps) => {
        expect(play(steps, () => {}).events).toEqual(play(steps, () => {}).events);
      }),
      { numRuns: 20 },
    );
  });

  // The move count is kept in memory, so only hosts that stayed up the whole time have it.
  test('moves a slot at most three times an hour for any pattern of host crashes', async () => {
    const quarters = fc.integer({ min: 4, max: 120 });
    await fc.assert(
      fc.property(fc.array(fc.tuple(quarters, quarters), { maxLength: 16 }), (steps) => {
        const world = createWorld(4, [perRole(1)]);
        for (const [down, up] of steps) {
          world.crash(0);
          world.run(down * 250);
          world.recover(0);
          world.run(up * 250);
        }
        const starts = world.events.filter((event) => event.kind === 'failover.started');
        expect(starts.length).toBeLessThanOrEqual(3);
      }),
      { numRuns: 60 },
    );
  });
});
