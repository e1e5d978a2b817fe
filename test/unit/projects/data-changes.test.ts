/** Crosses the ways to deploy with the kinds of data change. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { DeploymentRow } from '../../../daemon/answers/deployment.ts';
import { Chained } from '../../page/chained.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-data-'));
const volumesOf = {
  'demo/db:1': ['/var/lib/db'],
  'demo/db:2': ['/var/db'],
  'demo/db:3': ['/var/lib/db'],
};
let world: PageWorld;

const own = { role: 'web', image: 'demo/db:1', follows: 'shop', imageVolumes: true };
const named = (part: string, more = {}) => ({
  'shop-db': { ...own, mounts: { '/var/lib/db': part }, ...more },
});
const withFile = (seed: string) => ({
  'shop-db': {
    ...own,
    carries: { '/app.db': seed.repeat(64) },
    keeps: { '/app.db': 'single/app.db' },
  },
});
const imageData = '/srv/trellis/shop/image/shop-db/var_lib_db';

const kinds = [
  [
    'a renamed volume',
    named('volumes/data'),
    named('volumes/new'),
    'volumes/new, which has its own data (42 MB), without the data in /srv/trellis/shop/volumes/data',
  ],
  [
    'a renamed service',
    { 'shop-db': own },
    { 'shop-pg': own },
    `image/shop-pg/var_lib_db, which has its own data (42 MB), without the data in ${imageData}`,
  ],
  ["a named volume over an image's", { 'shop-db': own }, named('volumes/data'), imageData],
  [
    'a moved VOLUME',
    named('volumes/data'),
    named('volumes/data', { image: 'demo/db:2' }),
    'no longer keeps its data at /var/lib/db',
  ],
  [
    'another PGDATA',
    named('volumes/data'),
    named('volumes/data', { env: { PGDATA: '/var/lib/db/pgdata' } }),
    'PGDATA of shop-db names another directory',
  ],
  ['a replaced writable file', withFile('a'), withFile('b'), 'has written to /app.db'],
  [
    'spreading',
    { 'shop-db': own },
    { 'shop-db': { role: 'web', image: 'demo/db:1', count: { perRole: 2 } } },
    imageData,
  ],
] as const;

const storage = {
  shop: { role: 'web', path: '/srv/trellis/shop', driver: 'sync', exclusive: true },
};
const paramsOf = (services: object) => ({
  text: JSON.stringify({ apiVersion: 'trellis/v1', storage, services }),
  source: 'shop',
  prune: true,
  overwrite: true,
});
const deploy = (services: object) =>
  world.call<{ hash: string }>('desired/apply', paramsOf(services));
const running = (cluster = world) =>
  JSON.stringify(
    [...cluster.host(0).node.envView().services.values()].map(({ id: _id, ...one }) => one),
  );
const latest = async () =>
  (await world.call<DeploymentRow[]>('project/deployments', { project: 'shop' }))[0]!;

function applyLine(services: object): string {
  writeFileSync(join(dir, 'shop.json'), paramsOf(services).text);
  return `apply -f ${dir}/shop.json --source shop --prune --overwrite`;
}

/** Each leaves the project at `before`, and returns a command that changes it to `after`. */
const commands = {
  apply: async (before: object, after: object) => (await deploy(before)) && applyLine(after),
  'project rollback': async (before: object, after: object) => {
    await deploy(after);
    await deploy(before);
    return 'project rollback shop';
  },
  'history undo': async (before: object, after: object) => {
    await deploy(after);
    return `history undo ${(await deploy(before)).hash}`;
  },
};

function provideImages({ services }: PageWorld): void {
  services.set('runtime', {
    imageHints: async (image: keyof typeof volumesOf) => ({
      volumes: volumesOf[image],
      ports: [],
      labels: {},
    }),
  });
  services.set('blobs', { has: () => true, fetch: async () => {}, path: () => '/dev/null' });
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
  provideImages(world);
  world.addOperator('robot', [{ right: 'operator' }]);
  const secrets = { 'trellis:token:robot': 'its token' };
  await world.call('secret/import', { secrets });
  await deploy(named('volumes/data'));
  world.pass(10_000);
});

afterAll(async () => {
  await world.stop();
  rmSync(dir, { recursive: true });
});

describe.each(kinds)('%s', (_kind, before, after, words) => {
  test.each(Object.entries(commands))(
    '%s asks first, and prints the same with --yes',
    async (_name, prepare) => {
      const line = await prepare(before, after);
      const was = running();
      expect((await runLine(world, `${line} --dry-run`)).output).toContain(words);
      // A command may have a question of its own.
      const asksTwice = !line.startsWith('apply') || !('shop-db' in after);
      const declined = await runLine(world, line, { answers: asksTwice ? ['y', 'n'] : ['n'] });
      expect(declined).toMatchObject({ exit: 3, output: expect.stringContaining(words) });
      expect(declined.output).toContain('42 MB');
      expect(declined.output).toContain('was canceled');
      expect(running()).toBe(was);
      const done = await runLine(world, `${line} --yes`);
      expect(done.exit, done.output).toBe(0);
      expect(done.output.split(words)).toHaveLength(2);
      expect(running()).not.toBe(was);
      expect((await latest()).dataChanges.join()).toContain(words);
    },
  );

  test('an automatic deployment is held until a person confirms it', async () => {
    await deploy(before);
    const was = running();
    const push = (services: object) =>
      world.call(
        'desired/apply',
        { ...paramsOf(services), commit: 'c0ffee1' },
        { operator: 'robot' },
      );
    await expect(push(after)).rejects.toMatchObject({ code: 'DEPLOYMENT_HELD' });
    const held = await latest();
    expect(held).toMatchObject({ state: 'held', dataChanges: [expect.stringContaining(words)] });
    expect(running()).toBe(was);
    const confirmed = await runLine(world, 'project deployments shop --confirm --no-wait');
    expect(confirmed).toMatchObject({ exit: 0, output: expect.stringContaining(words) });
    expect(confirmed.output).toContain('when the deployment was held');
    await push(after);
    expect(await latest()).toMatchObject({ number: held.number, state: 'rolling-out' });
    expect(running()).not.toBe(was);
  });
});

// Each environment sets its own variables.
const promoted = kinds.filter(([kind]) => kind !== 'another PGDATA');

test.each(promoted)('a promotion asks before %s', async (_kind, before, after, words) => {
  const chain = await Chained.make();
  onTestFinished(() => chain.world.stop());
  provideImages(chain.world);
  const stage = (services: object) =>
    chain.force('desired/apply', { ...paramsOf(services), env: 'staging' });
  await stage(before);
  await chain.promote();
  chain.world.pass(10_000);
  await stage(after);
  const was = running(chain.world);
  expect((await runLine(chain.world, 'promote --dry-run')).output).toContain(words);
  const declined = await runLine(chain.world, 'promote', { answers: ['y', 'n'] });
  expect(declined).toMatchObject({ exit: 3, output: expect.stringContaining(words) });
  expect(running(chain.world)).toBe(was);
  const done = await runLine(chain.world, 'promote --yes');
  expect(done).toMatchObject({ exit: 0, output: expect.stringContaining(words) });
  expect(running(chain.world)).not.toBe(was);
});

test('the warning names the commands that carry the data over, until the new place has data', async () => {
  await deploy(named('volumes/data'));
  const warning = async (part: string) =>
    (await runLine(world, `${applyLine(named(part))} --dry-run`)).output;
  expect(await warning('volumes/empty')).toMatch(
    /which is empty.*`trellis storage copy shop volumes\/data volumes\/empty`.*`trellis project start shop`/s,
  );
  expect(await warning('volumes/new')).not.toContain('storage copy');
});

test('a warning that the prompt has shown is not repeated', async () => {
  await deploy(named('volumes/data'));
  const { exit, output } = await runLine(world, applyLine(named('volumes/new')), {
    answers: ['y'],
  });
  expect([exit, output.split('without the data in').length]).toEqual([0, 2]);
});

test('a deployment is shown by its number, and says that its services are stopped', async () => {
  await world.call('desired/apply', {
    ...paramsOf(named('volumes/data', { env: { B: '1' } })),
    wait: true,
  });
  const line = `project deployments shop ${(await latest()).number}`;
  expect((await runLine(world, line)).output).not.toContain('project start');
  await runLine(world, 'project stop shop --yes');
  onTestFinished(async () => {
    await runLine(world, 'project start shop');
  });
  expect(await runLine(world, line)).toMatchObject({
    exit: 0,
    output: expect.stringContaining('`trellis project start shop`'),
  });
});

test('a confirmation covers no other data change', async () => {
  await deploy(named('volumes/data'));
  const push = (part: string) =>
    world.call(
      'desired/apply',
      { ...paramsOf(named(part)), commit: 'c0ffee2' },
      { operator: 'robot' },
    );
  await expect(push('volumes/one')).rejects.toMatchObject({ code: 'DEPLOYMENT_HELD' });
  await world.call('project/confirm-deployment', { project: 'shop', noWait: true });
  await expect(push('volumes/two')).rejects.toMatchObject({ code: 'DEPLOYMENT_HELD' });
  await expect(
    world.call('project/confirm-deployment', { project: 'shop' }, { operator: 'robot' }),
  ).rejects.toMatchObject({ code: 'CONFLICT' });
});

test.each([
  ['an empty volume is renamed', named('volumes/empty'), named('volumes/new')],
  [
    'PGDATA names the directory that is used already',
    named('volumes/data'),
    named('volumes/data', { env: { PGDATA: '/var/lib/db/' } }),
  ],
  [
    'a new image has the same volumes',
    { 'shop-db': own },
    { 'shop-db': { ...own, image: 'demo/db:3' } },
  ],
  [
    'a renamed service keeps its named volume',
    named('volumes/data'),
    { 'shop-pg': named('volumes/data')['shop-db'] },
  ],
])('nothing is asked if %s', async (_case, before, after) => {
  await deploy(before);
  expect(await world.call('desired/apply', paramsOf(after))).toMatchObject({ unused: [] });
});

test.each(['/etc/passwd', '/srv/trellis/shop/../../../etc/passwd', '/srv/trellis/shop2'])(
  'the data at %s is not measured, because it is outside the storage',
  async (path) => {
    await deploy(named('volumes/data'));
    await expect(world.call('storage/measure', { name: 'shop', path })).rejects.toMatchObject({
      code: 'INVALID',
    });
  },
);

test('the outcome of a deployment is no edit that people see or can undo', async () => {
  const history = () => world.call<{ hash: string }[]>('history/ls', { max: 1 });
  const { hash } = await world.call<{ hash: string }>('desired/apply', {
    ...paramsOf(named('volumes/data', { env: { A: '1' } })),
    wait: true,
  });
  expect(await latest()).toMatchObject({ state: 'deployed' });
  expect(await history()).toMatchObject([{ hash }]);
  const [outcome] = world.host(0).node.past.edits();
  expect(outcome!.hash).not.toBe(hash);
  await expect(world.call('history/undo', { hash: outcome!.hash })).rejects.toThrow(
    'project rollback',
  );
  expect(await world.call('project/deployments', { project: 'shop' })).toHaveLength(20);
});

test("crashes are reported as unstable after a person's deployment, but not while an automatic one is open", async () => {
  const codes = async () => JSON.stringify(await world.call('cluster/findings', {}));
  const crash = () => {
    const lastEnd = () => ({ atMs: world.clock.wallMs(), exitCode: 1, text: '' });
    world.behaviors.set('shop-db', {
      say: () => ({ state: 'exited', restarts: 5, lastEnd: lastEnd() }),
    });
    world.pass(10_000);
  };
  onTestFinished(() => void world.behaviors.delete('shop-db'));
  const params = (B: string) => paramsOf(named('volumes/data', { env: { B } }));
  await world.call('desired/apply', { ...params('2'), commit: 'c0ffee3' }, { operator: 'robot' });
  crash();
  expect(await latest()).toMatchObject({ state: 'rolling-out' });
  expect(await codes()).not.toContain('deployment-unstable');
  await world.call('desired/apply', params('3'));
  crash();
  expect(await codes()).toContain('deployment-unstable');
});
