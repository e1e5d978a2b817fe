/** Simulates two environments that run a service of the same name, through crashes and partitions. */
import { expect, test } from 'vitest';
import type { ObjectId } from '../../crdt/ids.ts';
import { testSize } from '../run/test-size.ts';
import { SimRandom } from './sim-random.ts';
import { serviceLeaves, TrellisWorld } from './trellis-world.ts';

const ids = { service: 'a'.repeat(16) as ObjectId, role: 'b'.repeat(16) as ObjectId };
const envs = ['prod', 'prod', 'prod', 'staging', 'staging'];
const seeds = Array.from({ length: testSize({ quick: 2, full: 20 }) }, (_, index) => index + 1);

test.each(seeds)(
  'seed %i: faults in staging never move an instance of production, and all hosts agree afterwards',
  (seed) => {
    const world = new TrellisWorld({ seed, nodeCount: envs.length, envs });
    const random = new SimRandom(`environments ${seed}`);
    world.converge({ withinMs: 10_000 });
    for (const index of [0, 3]) {
      const spec = { name: 'site', role: 'web', image: envs[index]! };
      world
        .node(index)
        .edit(serviceLeaves(spec, ids), (result) => expect(result).toHaveProperty('hash'));
      world.run({ forMs: 1_000 });
      world.node(index).apply((error) => expect(error).toBeNull());
    }
    world.run({ forMs: 5_000 });
    const settled = world.engineChanges.length;
    // Taking the role from the host that runs the service makes staging plan automatically.
    const { host } = world.kitHosts[world.hostsRunning('site-0')[1]!]!;
    const put = { object: 'settings', pointer: `/hosts/${host}/roles/web`, value: false } as const;
    world.node(3).edit([put], (result) => expect(result).toHaveProperty('hash'));
    for (let round = 0; round < 4; round++) {
      world.run({ forMs: 1_000 });
      const index = 3 + random.index(2);
      if (random.index(2) === 0) world.isolate(index);
      else world.crash(index, 'power');
      world.run({ forMs: random.index(20_000) });
      world.heal();
      if (!world.isUp(index)) world.start(index);
    }
    world.run({ forMs: 30_000 });
    world.converge({ withinMs: 60_000 });
    expect(world.node(0).node.at('staging').committedPlan()?.pointer.author).toHaveProperty('host');
    expect(world.hostsRunning('site-0').map((index) => envs[index])).toEqual(['prod', 'staging']);
    expect(
      world.engineChanges.slice(settled).filter((change) => envs[change.host] === 'prod'),
    ).toEqual([]);
  },
);
