/** Tests image transfer between two real engines: an image is pushed on one host and run on another without a registry. */
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import { referencedBlobs } from '../../../plugins/docker/images/manifest.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, blobDir, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const h2 = '99992222333344445555666677778888';
const config = { reconcileWaitMs: 25_000, imageGraceMs: 1, lookIntervalMs: 500 };

let isContainerd: boolean;
let a: TestHost;
let b: TestHost;
let pluginA: PluginHost;
let pluginB: PluginHost;
type Pushed = Awaited<ReturnType<PluginHost['call']['push']>>;

beforeAll(async () => {
  [a, b] = await Promise.all([createTestHost('ia'), createTestHost('ib')]);
  await Promise.all([a.startEngine(), b.startEngine()]);
  isContainerd = (await b.docker.info()).Driver === 'overlayfs';
  await importBusybox(a, 'base:1');
  await layer('app:1', 'one');
  await layer('app:2', 'two');
  [pluginA, pluginB] = await Promise.all([
    startPlugin(a, h1, { config }),
    startPlugin(b, h2, { config, peers: [blobDir(a)] }),
  ]);
});
afterAll(async () => {
  await Promise.all([a?.destroy(), b?.destroy()]);
});

/** Creates an image that adds a small layer to base:1. */
async function layer(reference: string, text: string, host: TestHost = a): Promise<void> {
  const container = await host.docker.createContainer({
    Image: 'base:1',
    Cmd: ['sh', '-c', `echo ${text} > /which`],
  });
  await container.start();
  await container.wait();
  const [repo, tag] = reference.split(':');
  await container.commit({ repo, tag, changes: 'CMD ["sleep","1000000"]' });
  await container.remove();
}

/** Returns the digest of an image's configuration on the first host, as `docker save` names it. */
async function configDigest(reference: string): Promise<string> {
  const saved = await a.run(
    'sh',
    '-c',
    `docker -H unix://${a.socket} save ${reference} | tar -xO manifest.json`,
  );
  return `sha256:${/"Config":"[^"]*([0-9a-f]{64})/.exec(saved)?.[1]}`;
}

/** Returns the ID of an image that was pulled from the cluster, which depends on the image store. */
function pulledId({ manifest, imageId }: Pushed): string {
  return isContainerd ? `sha256:${manifest}` : imageId;
}

function from(pushed: Pushed, service: string): DesiredInstance {
  return instance({
    service,
    image: pushed.reference,
    command: [],
    clusterImage: { manifest: pushed.manifest as Hash, imageId: pushed.imageId },
  });
}

async function runOnB(
  wanted: readonly DesiredInstance[],
  changes: Partial<DesiredView> = {},
): Promise<void> {
  await eventually(
    async () => {
      const { failures } = await pluginB.call.reconcile(view(h2, wanted, changes));
      expect(failures).toEqual([]);
      return (await pluginB.facts()).instances.every(({ state }) => state === 'running');
    },
    { withinMs: 15_000 },
  );
}

test("runs one host's image on another host and fetches only the missing layers", async () => {
  const one = await pluginA.call.push('app:1');
  expect(one.imageId).toBe(await configDigest('app:1'));
  expect(await pluginA.call.push('app:1')).toEqual(one);
  const two = await pluginA.call.push('app:2');
  expect(two.layers[0]).toBe(one.layers[0]);

  await runOnB([from(one, 'one')]);
  const first = await pluginB.call.fetched();
  expect(first.toSorted()).toEqual([one.manifest, one.imageId.slice(7), ...one.layers].toSorted());
  await runOnB([from(one, 'one'), from(two, 'two')]);
  const second = (await pluginB.call.fetched()).slice(first.length);
  expect(second.toSorted()).toEqual(
    [two.manifest, two.imageId.slice(7), two.layers[1] ?? ''].toSorted(),
  );
  const blobs = { path: (hash: Hash) => join(blobDir(b), hash) };
  const referenced = referencedBlobs(blobs, [one.manifest, two.manifest] as Hash[]);
  expect([...referenced].toSorted()).toEqual([...first, ...second].toSorted());

  const containers = await b.docker.listContainers();
  expect(containers.map(({ ImageID }) => ImageID).toSorted()).toEqual(
    [one, two].map(pulledId).toSorted(),
  );
  // These are the image names that `docker ps` shows.
  expect(containers.map(({ Image }) => Image).toSorted()).toEqual(['app:1', 'app:2']);
  const names = (await b.docker.listImages()).flatMap(({ RepoTags, RepoDigests }) => [
    ...(RepoTags ?? []),
    // The containerd store derives a digest reference from a tag.
    ...(RepoDigests ?? []).filter(
      (name) => !(isContainerd && /^(app@|trellis\.internal)/.test(name)),
    ),
  ]);
  const others = names.filter((name) => !name.startsWith('trellis.internal/'));
  expect([others.toSorted(), names.length]).toEqual([['app:1', 'app:2'], 4]);
});

test('leaves a tag that a user moved in place, and still runs the intended image', async () => {
  const one = await pluginA.call.push('app:1');
  const two = await pluginA.call.push('app:2');
  await runOnB([from(one, 'one'), from(two, 'two')]);
  const list = async (): Promise<string[]> =>
    (await b.docker.listContainers()).map(({ Image, ImageID }) => `${Image} ${ImageID}`).toSorted();
  await b.docker.getImage(pulledId(two)).tag({ repo: 'app', tag: '1' });
  await runOnB([from(two, 'two')]);
  await runOnB([from(one, 'one'), from(two, 'two')]);
  expect(await list()).toEqual([`app:2 ${pulledId(two)}`, `${pulledId(one)} ${pulledId(one)}`]);
  expect((await b.docker.getImage('app:1').inspect()).Id).toBe(pulledId(two));
  await b.docker.getImage('app:1').remove();
});

test('reports whether a local image is the same as, older than or newer than a pushed one', async () => {
  const one = await pluginA.call.push('app:1');
  const two = await pluginA.call.push('app:2');
  const found = [
    await pluginA.call.compare('app:1', one),
    await pluginA.call.compare('app:1', two),
    await pluginA.call.compare('app:2', one),
  ];
  expect(found).toEqual(['same', 'older', 'newer']);
});

test('recognizes a pushed image without its Trellis tag', async () => {
  const two = await pluginA.call.push('app:2');
  const { RepoTags } = await a.docker.getImage('app:2').inspect();
  await a.docker.getImage(RepoTags.find((tag) => tag.endsWith(two.manifest))!).remove();
  expect(await pluginA.call.compare('app:2', two)).toBe('same');
});

test('pushes the intended image when a repository has several tags', async () => {
  const container = await a.docker.createContainer({ Image: 'base:1' });
  for (const tag of ['1', 'latest', '2'])
    await container.commit({ repo: 'many', tag, changes: `CMD ["echo","${tag}"]` });
  await container.remove();
  for (const [name, meant] of [
    ['many', 'many:latest'],
    ['many:1', 'many:1'],
    ['many:2', 'many:2'],
  ] as const) {
    expect((await pluginA.call.push(name)).imageId).toBe(await configDigest(meant));
  }
});

test('removes unused managed images and keeps those in use', async () => {
  const one = await pluginA.call.push('app:1');
  const two = await pluginA.call.push('app:2');
  await runOnB([from(one, 'one'), from(two, 'two')]);
  await runOnB([from(two, 'two')]);
  const ids = async (): Promise<string[]> => (await b.docker.listImages()).map(({ Id }) => Id);
  await eventually(async () => expect(await ids()).toEqual([pulledId(two)]), { withinMs: 10_000 });
});

test('does not fetch a layer that another local image already has', async () => {
  const three = await (async () => {
    await layer('app:3', 'three');
    return await pluginA.call.push('app:3');
  })();
  const c = await createTestHost('ic');
  try {
    await c.startEngine();
    // Load the base image directly, so that the engine cannot know it is the layer named in the manifest.
    await a.run('sh', '-c', `docker -H unix://${a.socket} save base:1 -o ${a.dir}/base.tar`);
    await c.run('sh', '-c', `docker -H unix://${c.socket} load -i ${a.dir}/base.tar`);
    const pluginC = await startPlugin(c, h2, { config, peers: [blobDir(a)] });
    await pluginC.call.reconcile(view(h2, [from(three, 'three')]));
    await eventually(async () => (await c.docker.listContainers()).length === 1, {
      withinMs: 10_000,
    });
    expect(await pluginC.call.fetched()).not.toContain(three.layers[0]);
    expect(await pluginC.call.fetched()).toContain(three.layers[1]);
  } finally {
    await c.destroy();
  }
});

test('exchanges images between both image stores, and removes one that the containerd store does not list', async () => {
  const [old, current] = await Promise.all([
    createTestHost('io', 'installed'),
    createTestHost('in', 'debian-13'),
  ]);
  onTestFinished(async () => {
    await Promise.all([old.destroy(), current.destroy()]);
  });
  await Promise.all([old.startEngine(), current.startEngine()]);
  const [onOld, onCurrent] = await Promise.all([
    startPlugin(old, h1, { config, peers: [blobDir(current)] }),
    startPlugin(current, h2, { config, peers: [blobDir(old)] }),
  ]);
  await importBusybox(current, 'base:1');
  const base = await onCurrent.call.push('base:1');
  expect((await onOld.call.reconcile(view(h1, [from(base, 'base')]))).failures).toEqual([]);
  await layer('app:5', 'five', old);
  const app = await onOld.call.push('app:5');
  expect((await onCurrent.call.reconcile(view(h2, [from(app, 'app')]))).failures).toEqual([]);
  const id = `sha256:${app.manifest}`;
  expect(await current.docker.listContainers()).toMatchObject([{ ImageID: id }]);
  // The engine has the base layer only in compressed form, so it considers the image incomplete.
  expect((await current.docker.listImages()).map(({ Id }) => Id)).not.toContain(id);
  await expect(onCurrent.call.push('app:5')).rejects.toThrow('on another machine');
  await eventually(
    async () => {
      await onCurrent.call.reconcile(view(h2, []));
      await expect(current.docker.getImage(id).inspect()).rejects.toMatchObject({
        statusCode: 404,
      });
      return true;
    },
    { withinMs: 20_000 },
  );
}, 300_000);

test('fails on a corrupt layer that only the engine detects', async () => {
  await layer('app:4', 'four');
  const four = await pluginA.call.push('app:4');
  const wanted = [from(four, 'four')];
  // Corrupt the layer on disk, bypassing the blob store's hash check.
  await writeFile(join(blobDir(b), four.layers[1] ?? ''), 'not this layer');
  const { failures } = await pluginB.call.reconcile(view(h2, wanted));
  expect(failures).toMatchObject([{ item: 'four-0', code: 'IMAGE_UNAVAILABLE' }]);
  expect(JSON.stringify(failures)).not.toMatch(/127\.0\.0\.1:\d+\/[0-9a-f]{32}/);
  expect((await b.docker.listImages()).map(({ Id }) => Id)).not.toContain(pulledId(four));
});

test('reports an image that no host has, and runs the other services', async () => {
  const one = await pluginA.call.push('app:1');
  const nowhere = instance({ service: 'nowhere', image: 'registry.invalid/none:1' });
  const lost = { ...from({ ...one, manifest: 'f'.repeat(64) }, 'lost') };
  const { failures } = await pluginB.call.reconcile(view(h2, [nowhere, lost, from(one, 'one')]));
  for (const item of ['nowhere-0', 'lost-0']) {
    await eventually(
      async () => (await pluginB.fact(item)).reason?.startsWith('IMAGE_UNAVAILABLE'),
      { withinMs: 15_000 },
    );
  }
  expect(failures.every(({ code }) => code === 'IMAGE_UNAVAILABLE')).toBe(true);
  await eventually(async () => (await pluginB.fact('one-0')).state === 'running', {
    withinMs: 5_000,
  });
  await expect(pluginA.call.push('no-such:1')).rejects.toMatchObject({ code: 'IMAGE_UNAVAILABLE' });
  await expect(pluginA.call.push('../containers/json?all=1')).rejects.toMatchObject({
    code: 'IMAGE_UNAVAILABLE',
  });
});

test('purges all managed images, networks and files', async () => {
  await pluginB.call.purge();
  expect(await b.docker.listImages()).toEqual([]);
  expect(await b.docker.listContainers({ all: true })).toEqual([]);
  expect((await b.docker.listNetworks()).map(({ Name }) => Name).toSorted()).toEqual([
    'bridge',
    'host',
    'none',
  ]);
  expect(await readdir(join(b.dir, 'state'))).toEqual([]);
});
