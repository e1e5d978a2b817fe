/** Two projects use one tag in a simulated cluster, and each command moves it for one of them. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { imageOf } from '../../../crdt/stored-images.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { ProjectVersion } from '../../../daemon/answers/history.ts';
import type { ListedImage } from '../../../daemon/answers/image.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { instancesOf } from '../../../daemon/health/state/host-rows.ts';
import { neededBlobs } from '../../../daemon/member/blob-replicas.ts';
import { clonedImagePuts } from '../../../daemon/operations/images/image-records.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { platformsOf } from '../../../daemon/plan/placement/eligibility.ts';
import { fieldsOf } from '../../../plugins/cluster-backup/create.ts';
import { Chained } from '../../page/chained.ts';
import type { Actor } from '../../page/world.ts';
import { cli } from '../promotion/fixture.ts';

const tag = 'demo/db:latest';
/** Versions are the digits 1 to 9, and higher ones are newer. */
const hashOf = (version: number): string => String(version).repeat(64);
const versionOf = (hash = ''): number | null => Number(hash.at(-1)) || null;

async function clusterOf(envs = ['prod'], level = 10) {
  const chain = await Chained.make(envs, level);
  onTestFinished(() => chain.world.stop());
  const engine: { version: number | null } = { version: null };
  chain.world.services.set('blobs', {
    has: () => true,
    path: () => null,
    fetch: (hash: string) => Promise.reject(new ClusterError('BLOB_UNAVAILABLE', { hash })),
  });
  chain.world.services.set('runtime', {
    localImageId: async () => engine.version && `sha256:${hashOf(engine.version)}`,
    compareImage: async (_: string, { manifest }: { manifest: string }) =>
      ['older', 'same', 'newer'][Math.sign(engine.version! - versionOf(manifest)!) + 1],
    registryAccess: async () => ({ login: null, isInsecure: true }),
    async pushImage(reference: string) {
      const version = reference.includes('@') ? versionOf(reference) : engine.version;
      if (version === null)
        throw new ClusterError('IMAGE_UNAVAILABLE', { image: reference, reason: 'not found' });
      const manifest = hashOf(version);
      const platform = 'linux/amd64';
      return { reference, manifest, imageId: `sha256:${manifest}`, sizeBytes: 7, platform };
    },
  });
  const node = (host = 0) => chain.world.host(host).node;
  async function call<Data>(name: string, params: object = {}, actor: Actor = {}): Promise<Data> {
    const answer = await chain.force<Data>(name, params, actor);
    chain.world.pass(15_000);
    return answer;
  }
  /** Applies a project while the host's engine has a version of the tag. A name with a dot is a desired-state file. */
  function deploy(source: string, version: number | null, more: object = {}, actor: Actor = {}) {
    const { service, ...params } = more as { service?: object };
    const [name, isFile] = [source.split('.')[0]!, source.includes('.')];
    const path = `/srv/trellis/${name}`;
    const text = JSON.stringify({
      apiVersion: 'trellis/v1',
      services: { [`${name}-db`]: { role: 'web', image: tag, count: { perRole: 1 }, ...service } },
      ...(!isFile && { storage: { [name]: { role: 'web', driver: 'local', path } } }),
    });
    engine.version = version;
    return call<ApplyAnswer>('desired/apply', { text, source, ...params }, actor);
  }
  async function push(version: number): Promise<string> {
    const lines: string[] = [];
    engine.version = version;
    await call('image/push', { image: tag }, { control: { progress: (text) => lines.push(text) } });
    return lines.join('\n');
  }
  /** The version that the active plan has for each service. */
  function running(host = 0): Record<string, number | null> {
    const { services, images } = node(host).committedPlan()!.inputs;
    return Object.fromEntries(
      services.map((one) => [one.name.split('-')[0], versionOf(imageOf(one, images)?.manifest)]),
    );
  }
  function containerOf(project: string): string {
    const all = node()
      .hosts()
      .flatMap((host) => instancesOf(node(), host).instances);
    const own = all.find(
      ({ service, state }) => service === `${project}-db` && state === 'running',
    );
    return `${own!.containerId} ${own!.spec}`;
  }
  async function listed(actor: Actor = {}): Promise<string[]> {
    const rows = await chain.call<ListedImage[]>('image/ls', {}, actor);
    return rows.map((row) => `${versionOf(row.manifest)}: ${row.projects!.join()}`).toSorted();
  }
  function write(...puts: LeafPut[]): Promise<unknown> {
    const { promise, resolve } = Promise.withResolvers();
    node().edit(chain.world.session({}), 'env/prod', { message: 'write', puts }, resolve);
    chain.world.pass(1_000);
    return promise;
  }
  const raise = (host = 0) => call('env/set', { key: 'level', value: '10' }, { host });
  return { chain, node, call, deploy, push, running, containerOf, listed, write, raise };
}

/** Returns a cluster at level 10 in which a and b, deployed at `level`, run version 1. */
async function twoProjects(level: number, envs?: string[]) {
  const cluster = await clusterOf(envs, level);
  for (const project of ['a', 'b']) await cluster.deploy(project, 1);
  const before = cluster.containerOf('a');
  if (level < 10) await cluster.raise();
  const expectUntouched = (): void => expect(cluster.containerOf('a')).toBe(before);
  return { ...cluster, expectUntouched };
}

describe.each([9, 10])('with projects that were deployed at level %i', (level) => {
  test('a deployment and both kinds of rollback change one project', async () => {
    const { chain, node, call, deploy, running, containerOf, listed, expectUntouched } =
      await twoProjects(level);
    expect(await deploy('a', 1)).toMatchObject({ changed: 0 });
    const first = containerOf('b');
    const { plan } = await deploy('b', 2, { dryRun: true });
    expect(JSON.stringify(plan)).toContain('b-db');
    expect(JSON.stringify(plan!.services)).not.toContain('a-db');
    await deploy('b', 2);
    expect(running()).toEqual({ a: 1, b: 2 });
    expect(containerOf('b')).not.toBe(first);
    expect(await listed()).toEqual(['1: a', '2: b']);
    expect(neededBlobs(node().committedPlan()!.inputs, ['a-db'])).toEqual([hashOf(1)]);
    const [second] = await chain.call<ProjectVersion[]>('project/versions', { project: 'b' });
    await deploy('b', 3);
    await call('service/rollback', { service: 'b-db' });
    expect(running()).toEqual({ a: 1, b: 2 });
    await deploy('b', 4);
    await call('project/rollback', { project: 'b', to: second!.version });
    expect(running()).toEqual({ a: 1, b: 2 });
    expect(await chain.call('project/versions', { project: 'a' })).toHaveLength(1);
    expectUntouched();
  });

  test('`history undo` returns a project to its version, wherever the shared one has gone', async () => {
    const { call, deploy, push, running } = await twoProjects(level);
    const [b, a] = [await deploy('b', 2), await deploy('a', 3)];
    await call('history/undo', { hash: b.hash });
    expect(running()).toEqual({ a: 3, b: 1 });
    await push(4);
    await call('history/undo', { hash: a.hash });
    expect(running()).toEqual({ a: 1, b: 1 });
  });

  test('a push changes a project only when that is deployed', async () => {
    const { deploy, push, running, listed, expectUntouched } = await twoProjects(level);
    await deploy('file.yaml', 1);
    expect(await push(3)).toContain(`does not change the version of ${tag} in a and b`);
    expect(running()).toEqual({ a: 1, b: 1, file: 3 });
    await deploy('b', null);
    expect(running()).toEqual({ a: 1, b: 3, file: 3 });
    // Only a push leads to an older version, and it counts once.
    await push(2);
    await deploy('b', null);
    expect(running()).toEqual({ a: 1, b: 2, file: 2 });
    await deploy('b', 4);
    await deploy('b', null);
    expect(await listed()).toEqual(['1: a', '2: file.yaml', '4: b']);
    expectUntouched();
  });

  test('a desired-state file and a project do not move each other', async () => {
    const { deploy, running, containerOf, expectUntouched } = await twoProjects(level);
    await deploy('file.yaml', 2);
    const before = containerOf('file');
    await deploy('b', 3);
    expect(running()).toEqual({ a: 1, b: 3, file: 2 });
    expect(containerOf('file')).toBe(before);
    expectUntouched();
  });

  test('both sides of a partition deploy a project without a conflict', async () => {
    const { chain, node, call, deploy, running } = await twoProjects(level, ['prod', 'prod']);
    chain.world.sim.partition([0], [1]);
    await deploy('a', 2, { noPlan: true });
    await deploy('b', 3, { noPlan: true }, { host: 1 });
    chain.world.sim.heal();
    chain.world.pass(120_000);
    expect(await call('conflicts/ls')).toEqual([]);
    await deploy('a', null);
    expect(running()).toEqual({ a: 2, b: 3 });
    expect(node(1).envView().images).toEqual(node().envView().images);
  });

  test('only the versions that no project runs are removed', async () => {
    const { chain, call, deploy, push, listed, expectUntouched } = await twoProjects(level);
    await deploy('b', 2);
    await deploy('b', 3);
    await push(4);
    expect((await chain.refused('image/rm', { images: [tag] })).message).toContain('is needed by');
    expect(await listed()).toEqual(['1: a', '3: b', '4: ']);
    expect(await call('image/rm', { unused: true })).toMatchObject({ partly: [tag] });
    expect(await listed()).toEqual(['1: a', '3: b']);
    expectUntouched();
  });

  test('a limited operator moves the tag for their project only', async () => {
    const { chain, call, deploy, running, listed, expectUntouched } = await twoProjects(level);
    chain.world.addOperator('lena', [{ right: 'project', env: 'prod', project: 'b' }]);
    await call('project/grant', { project: 'b', image: ['demo/db'] });
    const lena = { operator: 'lena' };
    await deploy('b', 2, { looks: { [tag]: 'built' } }, lena);
    expect(running()).toEqual({ a: 1, b: 2 });
    expect(await listed(lena)).toEqual(['2: b']);
    expect((await chain.refused('image/push', { image: tag }, lena)).code).toBe('FORBIDDEN');
    expectUntouched();
  });
});

test('below level 10, projects share a tag, and no host writes the record of a project', async () => {
  const { node, deploy, push, running, write } = await clusterOf(['prod'], 9);
  await deploy('a', 1);
  await deploy('b', 2);
  await push(3);
  expect(running()).toEqual({ a: 3, b: 3 });
  expect([...node().envView().images.keys()]).toEqual([tag]);
  const own = { object: 'settings', pointer: '/images/db in a', value: [] } as const;
  expect(await write(own)).toMatchObject({ message: expect.stringContaining('level 10') });
});

test('the shared version is removed once the last project has left it', async () => {
  const { deploy, listed } = await twoProjects(9);
  await deploy('a', 2);
  await deploy('b', 3);
  expect(await listed()).toEqual(['2: a', '3: b']);
});

test("a new project starts with the host's version, or else with that of another project", async () => {
  const { deploy, running } = await clusterOf();
  await deploy('a', 2);
  await deploy('b', null);
  await deploy('c', 1);
  await deploy('a', 3);
  expect(running()).toEqual({ a: 3, b: 2, c: 1 });
});

test('a push leaves a project on the image that its hosts have pulled, and reaches one that waits for it', async () => {
  const { chain, deploy, push, running, containerOf } = await clusterOf();
  await deploy('a', null);
  chain.world.behaviors.set('b-db', { say: () => ({ state: 'failed' }) });
  await deploy('b', null);
  const before = containerOf('a');
  await push(1);
  expect(running()).toEqual({ a: null, b: 1 });
  expect(containerOf('a')).toBe(before);
  await deploy('a', null);
  expect(running()).toEqual({ a: 1, b: 1 });
});

test("a one-time job runs again only for its own project's image", async () => {
  const { node, deploy, push, raise } = await clusterOf(['prod'], 9);
  const job = { service: { run: 'once', count: undefined } };
  const since = () => node().envView().services.get('a-db')!.runSince!;
  await deploy('a', 1, job);
  const before = since();
  await raise();
  await deploy('b', 2);
  await push(3);
  expect(since()).toBe(before);
  await deploy('a', null, job);
  expect(since()).toBeGreaterThan(before);
});

test('ports, platforms, clones and cluster backups follow the version of each project', async () => {
  const { node, deploy, write } = await twoProjects(10);
  await deploy('b', 2);
  const value = [hashOf(2), `sha256:${hashOf(2)}`, 7, 'linux/arm64'];
  await write(
    { object: 'settings', pointer: '/images/demo~1db:latest in b', value },
    { object: 'settings', pointer: '/exposed/demo~1db:latest in b', value: ['5432/tcp'] },
  );
  const { services, numbers } = node().envView();
  const [a, b] = [services.get('a-db')!, services.get('b-db')!];
  expect([...numbers.keys()]).toEqual(['b-db/p5432']);
  const platformOf = platformsOf(node().planInputs().images);
  expect([platformOf(a), platformOf(b)]).toEqual(['linux/amd64', 'linux/arm64']);
  const cloned = viewAfter(node(), clonedImagePuts(node(), [b], 'copy')).images;
  expect(imageOf({ image: tag, source: 'copy' }, cloned)?.manifest).toBe(hashOf(2));
  const backup = (hasImages: boolean) => fieldsOf(node().reader('env/prod'), hasImages).join();
  expect(backup(true)).toContain('latest in b');
  expect(backup(false)).not.toContain('latest in b');
});

test('`image outdated`, `image update` and its automatic rollback use the version of each project', async () => {
  let digest = `sha256:${hashOf(2)}`;
  const server = createServer((_, response) => {
    response.writeHead(200, { 'docker-content-digest': digest });
    response.end(JSON.stringify({ config: { digest }, tags: [] }));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const image = `127.0.0.1:${(server.address() as AddressInfo).port}/db:1.4`;
  const { chain, call, deploy, running, containerOf, raise } = await clusterOf(['prod'], 9);
  for (const project of ['a', 'b']) await deploy(project, 1, { service: { image } });
  const before = containerOf('a');
  const update = () => call('image/update', { project: 'b', noSnapshot: true });
  expect(await update()).toMatchObject({ skipped: [expect.stringContaining('another project')] });
  await raise();
  chain.world.behaviors.set('b-db', { successor: { refuses: 'it has ended with code 1' } });
  await expect(update()).rejects.toMatchObject({ code: 'DEPLOYMENT_FAILED' });
  expect(running()).toEqual({ a: 1, b: 1 });
  chain.world.behaviors.clear();
  digest = `sha256:${hashOf(3)}`;
  expect(await update()).toMatchObject({ updated: [image], skipped: [] });
  expect(running()).toEqual({ a: 1, b: 3 });
  expect(containerOf('a')).toBe(before);
  expect(await call('image/outdated')).toMatchObject([
    { project: 'a', movedTo: digest },
    { project: 'b', movedTo: null },
  ]);
});

describe('promotion', () => {
  const staging = { env: 'staging' };
  async function promoted(level: number) {
    const cluster = await clusterOf(['prod', 'staging'], level);
    for (const project of ['a', 'b']) await cluster.deploy(project, 1, {}, { host: 1 });
    await cluster.call('cluster/promote');
    return cluster;
  }

  test.each([9, 10])('moves and reverts the tag of one project from level %i', async (level) => {
    const { chain, call, deploy, running, containerOf, raise } = await promoted(level);
    const before = containerOf('a');
    if (level < 10) for (const host of [0, 1]) await raise(host);
    expect((await chain.promote({ dryRun: true })).fields).toEqual([]);
    await deploy('b', 2, {}, { host: 1 });
    await call('change/publish', { name: 'next', ...staging });
    const { fields, warnings } = await chain.promote();
    expect([fields.map(({ path }) => path), warnings]).toEqual([[`serviceImages/b-db/${tag}`], []]);
    expect(running()).toEqual({ a: 1, b: 2 });
    chain.world.pass(15_000);
    expect((await cli(chain, 'change revert next --yes')).exit).toBe(0);
    expect(running()).toEqual({ a: 1, b: 1 });
    expect(containerOf('a')).toBe(before);
  });

  test.each([
    ['source', 1],
    ['target', 0],
  ])('brings the image if only the %s is at level 10', async (_, host) => {
    const { chain, call, deploy, running, raise } = await clusterOf(['prod', 'staging'], 9);
    await raise(host);
    for (const version of [1, 2]) {
      await deploy('a', version, {}, { host: 1 });
      const { warnings } = await call<{ warnings: string[] }>('cluster/promote');
      expect(warnings.join()).not.toContain('not tested');
      expect(running()).toEqual({ a: version });
    }
    expect([...chain.view().images.keys()]).toEqual([host === 0 ? `${tag} in a` : tag]);
  });
});
