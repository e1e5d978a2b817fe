/**
 * Tests rollouts in a cluster with hosts of the previous release. No host waits for rollout steps that older hosts do
 * not support, and all hosts follow the same plans.
 */
import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { imageNamed } from '../sim-image.ts';
import { serviceLeaves, TrellisWorld } from '../trellis-world.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const ids = { service: 'a'.repeat(16) as ObjectId, role: 'b'.repeat(16) as ObjectId };
const spec = {
  name: 'site',
  role: 'web',
  image: imageNamed(1, 'good'),
  count: { perRole: { min: 3, max: 3 } },
};

function change(world: TrellisWorld, index: number, puts: readonly LeafPut[]): void {
  const problems: ClusterError[] = [];
  const note = (result: unknown): void => {
    if (result instanceof ClusterError) problems.push(result);
  };
  world.node(index).edit(puts, note);
  world.run({ forMs: 1_000 });
  world.node(index).apply(note);
  world.run({ forMs: 500 });
  expect(problems).toEqual([]);
}

const image = (version: number): LeafPut => ({
  object: ids.service,
  pointer: '/image',
  value: imageNamed(version, 'good'),
});

/** Returns the image in each host's active plan. */
const plansOf = (world: TrellisWorld): readonly string[] =>
  world.nodesUp().map(({ node }) => `${node.committedPlan()?.inputs.services[0]?.image}`);
const running = (world: TrellisWorld): ReadonlySet<string> =>
  new Set(
    world
      .nodesUp()
      .flatMap(({ node }) =>
        node
          .facts('docker' as Topic)
          .flatMap(({ value }) =>
            (value as { instances: { image: string }[] }).instances.map((one) => one.image),
          ),
      ),
  );

test('updates without rollout steps while one host does not support them, and uses them once all hosts do', () => {
  const levels = [knownLevel, knownLevel - 1, knownLevel];
  const world = new TrellisWorld({
    seed: 5,
    nodeCount: 3,
    levelOf: (index) => levels[index] ?? knownLevel,
  });
  world.converge({ withinMs: 10_000 });
  change(world, 0, serviceLeaves(spec, ids));
  world.run({ forMs: 5_000 });
  for (const [index, version] of [
    [0, 2],
    [1, 3],
  ] as const) {
    change(world, index, [image(version)]);
    world.run({ forMs: 15_000 });
    expect(plansOf(world)).toEqual(Array(3).fill(imageNamed(version, 'good')));
    expect([...running(world)]).toEqual([imageNamed(version, 'good')]);
  }
  levels[1] = knownLevel;
  world.restart(1);
  world.run({ forMs: 5_000 });
  change(world, 0, [levelPut(knownLevel), image(4)]);
  world.run({ forMs: 60_000 });
  expect([...running(world)]).toEqual([imageNamed(4, 'good')]);
  const changes = world.nodesUp().map(({ node }) => node.committedPlan()?.inputs.changes);
  expect(changes).toEqual(Array(3).fill([expect.objectContaining({ isDone: true })]));
});

test('converges after a host misses several plans and accepts a change while partitioned', () => {
  const world = new TrellisWorld({ seed: 6, nodeCount: 3 });
  world.converge({ withinMs: 10_000 });
  change(world, 0, [levelPut(knownLevel), ...serviceLeaves(spec, ids)]);
  world.run({ forMs: 5_000 });
  world.isolate(2);
  change(world, 2, [image(2)]);
  for (const version of [3, 4]) {
    change(world, 0, [image(version)]);
    world.run({ forMs: 30_000 });
  }
  world.heal();
  world.converge({ withinMs: 60_000 });
  world.run({ forMs: 60_000 });
  expect(new Set(plansOf(world)).size).toBe(1);
  expect([...running(world)]).toEqual(plansOf(world).slice(0, 1));
});
