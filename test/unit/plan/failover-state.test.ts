import { expect, test } from 'vitest';
import { createWorld } from '../../property/plan/failover-world.ts';

test('a host that took over an instance does not start it again when a later plan adds it back', () => {
  const world = createWorld(3, [{ count: { perRole: { min: 4, max: 4 } } }]);
  const all = world.placements;
  const last = all[3]!;
  world.run(1_000);
  world.crash(0);
  world.run(120_000);
  expect(world.holders(last)).toHaveLength(1);

  world.placements = all.slice(0, 3);
  world.recover(0);
  world.run(120_000);
  expect(world.holders(last)).toEqual([]);

  world.placements = all;
  world.run(1_000);
  expect([0, 1, 2].filter((host) => world.decides(host, last))).toEqual([0]);
});
