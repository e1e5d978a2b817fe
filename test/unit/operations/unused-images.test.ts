import { createHash } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { imageOperations } from '../../../daemon/operations/images/image.ts';
import { imageRemoveOperation } from '../../../daemon/operations/images/unused-images.ts';
import { rollbackOperations } from '../../../daemon/operations/services/rollback.ts';
import { filesOperations } from '../../../plugins/files/operations/files.ts';
import { FakeCluster } from '../live/fake-cluster.ts';
import { runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const operations = [
  ...applyOperations,
  ...filesOperations,
  ...imageOperations,
  ...rollbackOperations,
  imageRemoveOperation,
];
const runtime: NonNullable<RunOptions['runtime']> = {
  localImageId: () => Promise.resolve(null),
  pushImage: (reference) => {
    const manifest = createHash('sha256').update(reference).digest('hex') as Hash;
    return Promise.resolve({
      reference,
      manifest,
      imageId: `sha256:${manifest}`,
      sizeBytes: 7,
      layers: [],
    });
  },
};
const header = 'apiVersion: trellis/v1\nroles: { web: {} }\n';
let world: FakeCluster;
beforeEach(async () => {
  world = await FakeCluster.make(header);
});

async function run(name: string, given: object): Promise<unknown> {
  const answer = await runOperation(operations, name, given, { node: world.node, runtime });
  world.settle();
  world.node.completeChanges();
  return answer;
}

function release(versions: Readonly<Record<string, number>>): Promise<unknown> {
  const services = Object.entries(versions).map(
    ([name, tag]) => `${name}: { role: web, image: "app:${tag}" }`,
  );
  return run('desired/apply', {
    text: `${header}services: { ${services.join(', ')} }\n`,
    source: 'app',
    prune: true,
  });
}

const held = (): string[] => [...world.node.envView().images.keys()].toSorted();

test('updates remove old images, except those used by other services, needed for rollback, or pushed in advance', async () => {
  await run('image/push', { image: 'app:9' });
  for (const site of [1, 2, 3, 4, 5, 6]) await release({ site, worker: 2 });
  expect(held()).toEqual(['app:2', 'app:5', 'app:6', 'app:9']);
  await run('service/rollback', { service: 'site' });
  expect(world.node.committed?.inputs.images?.map(({ reference }) => reference)).toEqual([
    'app:2',
    'app:5',
  ]);
});

test('an update removes the images that rollouts of other settings left unused', async () => {
  await run('image/push', { image: 'app:9' });
  await release({ gone: 8 });
  for (const site of [1, 2, 3, 4]) {
    const text = `${header}config: { round: { required: false } }
services: { site: { role: web, image: "app:${site}", env: { ROUND: "{{config.round}}" } } }`;
    await run('desired/apply', { text, source: 'app', prune: true });
    await run('config/set', { name: 'round', text: String(site) });
  }
  expect(held()).toEqual(['app:3', 'app:4', 'app:8', 'app:9']);
});

test('image rm removes unused images and rejects images in use', async () => {
  await release({ site: 1, worker: 7 });
  await release({ site: 2 });
  await run('image/push', { image: 'app:9' });
  const remove = (given: object): Promise<unknown> => run('image/rm', given);
  await expect(remove({ images: ['app:9', 'app:2'] })).rejects.toThrow('needed by service site');
  await expect(remove({ images: ['app:1'] })).rejects.toThrow('a rollback of service site');
  await expect(remove({ images: ['app:3'] })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(remove({})).rejects.toMatchObject({ code: 'INVALID' });
  await remove({ unused: true, dryRun: true });
  expect(held()).toEqual(['app:1', 'app:2', 'app:7', 'app:9']);
  expect(await remove({ images: ['app:9'] })).toMatchObject({ removed: ['app:9'] });
  expect(await remove({ unused: true })).toMatchObject({ removed: ['app:7'] });
  expect(held()).toEqual(['app:1', 'app:2']);
});
