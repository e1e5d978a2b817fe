import { describe, expect, test } from 'vitest';
import { pluginChecks } from '../../../daemon/health/checks.ts';
import type { DifferenceRow, Question } from '../../../plugins/promotion/answers.ts';
import { shop, type Chained } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';

const image = 'services/shop/image';
const shopIn = (chain: Chained, env = 'prod', host = 0) =>
  chain.view(env, host).services.get('shop')!;
const hotfixes = (chain: Chained) =>
  pluginChecks()
    .find(({ code }) => code === 'hotfix-unpromoted')!
    .find(chain.world.host(0).node, 0);

describe('a promotion', () => {
  test('deploys changed fields and new objects, and leaves sizes alone', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ count: { perRole: 3 } }));
    const mailer = {
      ...shop,
      count: { perRole: 2 },
      ports: [{ container: 25 }],
      health: { tcp: 'p25' },
    };
    await chain.apply(
      'staging',
      withShop({ image: 'demo/shop:2', resources: { cpu: 0.1 } }, { mailer }),
    );
    const answer = await chain.promote();
    expect(answer).toMatchObject({ changes: ['staging-1'], authors: ['anna'], warnings: [] });
    expect(answer.stays).toEqual(['services/shop/count', 'services/shop/resources']);
    const planned = chain.world.host(0).node.committedPlan()!.inputs.services;
    expect(planned.toSorted((a, b) => a.name.localeCompare(b.name))).toMatchObject([
      { name: 'mailer', source: 'shop.yaml', count: { perRole: { min: 2 } } },
      { image: 'demo/shop:2', count: { perRole: { min: 3 } } },
    ]);
    expect(shopIn(chain).resources).toEqual({});
    expect(await chain.promote()).toMatchObject({ changes: [], hash: null });
    expect(Object.keys(await chain.states())).toEqual(['staging-1', 'v1']);
  });

  test('of a split keeps instances in place if their hosts have the new role', async () => {
    const chain = await deployed();
    const placed = (): string[] =>
      chain.world
        .host(0)
        .node.committedPlan()!
        .plan.placements.map(({ host }) => host);
    const before = placed();
    await chain.call('service/split', { service: 'shop', role: 'front', env: 'staging' });
    for (const line of ['role create front', 'role add front --host h1'])
      expect(await cli(chain, line)).toMatchObject({ exit: 0 });
    expect(await chain.promote()).toMatchObject({ warnings: [] });
    expect(shopIn(chain).role).toBe('front');
    expect(before).not.toEqual([]);
    expect(placed()).toEqual(before);
  });

  test('names every missing value and answer, and writes nothing in either environment', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ image: 'demo/shop:fix' }));
    const env = { A: '{{config.sender}}', B: '{{config.money}}', DB: 'staging-db' };
    const file = {
      ...withShop({ image: 'demo/shop:2', env, ports: [{ name: 'http', container: 80 }] }),
      config: { sender: { perEnvironment: true }, money: { default: 'EUR' } },
      secrets: { key: {} },
      sites: { 'test.example.com': { service: 'shop', lb: 'web', allow: ['10.0.0.0/8'] } },
    };
    await chain.apply('staging', file, {
      set: { sender: 'test' },
      localVariables: { shop: ['DB'] },
    });
    const before = [chain.view(), chain.view('staging')];
    const { code, details } = await chain.refused('cluster/promote');
    expect(code).toBe('PROMOTION_REFUSED');
    expect(
      (details['questions'] as Question[]).map(({ kind, subject }) => `${kind} ${subject}`),
    ).toEqual([
      'site test.example.com',
      `conflict ${image}`,
      'value services/shop/env/DB',
      'secret key',
      'value sender',
    ]);
    expect([chain.view(), chain.view('staging')]).toEqual(before);

    const run = await cli(chain, 'promote', [
      'Example.com',
      't',
      'prod-db',
      'hunter22',
      'orders',
      'y',
    ]);
    expect(run, run.error).toMatchObject({ exit: 0 });
    expect(run.error).toContain('value money: default EUR');
    expect(run.out + run.error).not.toContain('hunter22');
    expect(shopIn(chain)).toMatchObject({ image: 'demo/shop:2', env: { ...env, DB: 'prod-db' } });
    expect(chain.view().values.get('sender')?.own).toBe('orders');
    expect(chain.view().secrets.get('key')?.version).toBeDefined();
    expect([...chain.view().sites.keys()]).toEqual(['example.com']);
    expect(chain.view().sites.get('example.com')?.allow).toEqual(['10.0.0.0/8']);

    // The domain and the variable are not asked for again.
    const sites = { 'test.example.com': { service: 'shop', lb: 'web', sticky: true } };
    env.DB = 'other-db';
    await chain.apply('staging', { ...file, sites });
    expect((await chain.promote()).fields).toEqual([
      { path: 'sites/example.com/isSticky', from: null, to: true },
    ]);
    const rows = await chain.call<DifferenceRow[]>('env/diff', {
      first: 'staging',
      second: 'prod',
    });
    expect(rows).toEqual([
      { path: 'config/sender/own', from: 'test', to: 'orders', cause: 'set in each environment' },
      {
        path: 'services/shop/env/DB',
        from: 'other-db',
        to: 'prod-db',
        cause: 'set in each environment',
      },
      expect.objectContaining({
        path: 'sites/example.com/allow',
        cause: 'set in each environment',
      }),
    ]);
  });

  test('names conflicting fields as in a file, and gives their paths for the flags', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ env: { 'A/B': 'fix' }, update: { watch: '1m' } }));
    await chain.apply('staging', withShop({ env: { 'A/B': 'new' }, update: { watch: '2s' } }));
    const { questions } = await chain.promote({ dryRun: true });
    expect(questions).toMatchObject([
      {
        text: 'variable A/B of service shop is fix in prod, and the change set would overwrite it with new',
        todo: 'add --take, --keep or --stay services/shop/env/A~1B',
      },
      {
        text: 'update.watch of service shop is 1m in prod, and the change set would overwrite it with 2s',
        subject: 'services/shop/update/watchMs',
      },
    ]);
  });

  test('shows how a variable refers to its secret, and refuses a plain password for it', async () => {
    const chain = await deployed();
    const url = (password: string, host: string) => `postgres://app:${password}@${host}/app`;
    const file = {
      ...withShop({ env: { DB: url('{{secret.pw}}', 'test') } }),
      secrets: { pw: { generate: 32 } },
    };
    await chain.apply('staging', file, { localVariables: { shop: ['DB'] } }, { host: 1 });
    expect((await chain.refused('cluster/promote')).message).toContain(
      url('{{secret.pw}}', 'test'),
    );
    const { message } = await chain.refused('cluster/promote', {
      set: { DB: url('hunter22', 'db') },
    });
    expect([message.includes('contains a password'), message.includes('hunter22')]).toEqual([
      true,
      false,
    ]);
    const set = { DB: url('{{secret.pw}}', 'db') };
    await chain.promote({ set });
    expect(shopIn(chain).env).toEqual(set);
    expect((await chain.promote({ set })).warnings.join()).toContain('--set has no effect');
  });

  test('asks again after --keep, but not after --stay, which --take ends', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ image: 'demo/shop:fix' }));
    const next = (tag: number) => chain.apply('staging', withShop({ image: `demo/shop:${tag}` }));
    await next(2);
    await chain.promote({ keep: [image] });
    await next(3);
    expect((await chain.refused('cluster/promote')).code).toBe('PROMOTION_REFUSED');
    expect((await chain.refused('cluster/promote', { stay: ['services/shpo'] })).code).toBe(
      'NOT_FOUND',
    );
    await chain.promote({ stay: [image] });
    await next(4);
    await chain.promote();
    expect(shopIn(chain).image).toBe('demo/shop:fix');
    expect(hotfixes(chain)).toEqual([]);
    await next(5);
    await chain.promote({ take: [image] });
    await next(6);
    await chain.promote();
    expect(shopIn(chain).image).toBe('demo/shop:6');
  });

  test('asks before it removes an object that was edited in the target', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ env: { FIX: '1' }, count: { perRole: 2 } }));
    await chain.apply('staging', {}, { prune: true });
    expect((await chain.refused('cluster/promote')).message).toContain('removes service shop');
    await chain.promote({ take: ['services/shop'] });
    expect(chain.view().services.size).toBe(0);
    await chain.call('change/revert', { names: ['staging-1'] });
    expect(shopIn(chain)).toMatchObject({ env: { FIX: '1' }, count: { perRole: { min: 2 } } });
  });

  test('is refused if the fields have changed since they were shown', async () => {
    const chain = await deployed();
    await chain.apply('staging', withShop({ image: 'demo/shop:2' }));
    const { digest } = await chain.promote({ dryRun: true });
    await chain.apply('staging', withShop({ image: 'demo/shop:3' }));
    expect((await chain.refused('cluster/promote', { expect: digest })).code).toBe('STALE');
    expect(await cli(chain, 'promote')).toMatchObject({ exit: 3 });
    expect(shopIn(chain).image).toBe('demo/shop:1');
  });

  test('of 400 new services is one edit', async () => {
    const chain = await deployed();
    const many = Array.from({ length: 400 }, (_, i) => [
      `s${i}`,
      { ...shop, count: { perRole: 0 } },
    ]);
    await chain.apply('staging', { services: Object.fromEntries(many) });
    const { past } = chain.world.host(0).node;
    const before = past.edits().length;
    await chain.promote();
    expect([chain.view().services.size, past.edits().length]).toEqual([401, before + 1]);
  });

  test('never pulls from a later environment, or acts there, on a host of an earlier one', async () => {
    const chain = await deployed();
    for (const params of [{ env: 'prod' }, { from: 'prod' }])
      expect((await chain.refused('cluster/promote', params, { host: 1 })).code).toBe(
        'WRONG_ENVIRONMENT',
      );
  });

  test('takes a hotfix back, and reports it until then', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ env: { FIX: '1' } }));
    await chain.apply('staging', withShop({ image: 'demo/shop:2' }));
    expect(hotfixes(chain)).toMatchObject([
      { text: expect.stringMatching(/prod: services\/shop\/env\/FIX$/) },
    ]);
    const rows = await chain.call<DifferenceRow[]>('env/diff', {
      first: 'staging',
      second: 'prod',
    });
    expect(rows.map(({ cause }) => cause)).toEqual([
      'not published from prod',
      'not published from staging',
    ]);
    await chain.promote({ from: 'prod', env: 'staging' });
    expect(shopIn(chain, 'staging')).toMatchObject({ image: 'demo/shop:2', env: { FIX: '1' } });
    expect(hotfixes(chain)).toEqual([]);
    expect((await chain.promote()).fields.map(({ path }) => path)).toEqual([image]);
  });

  test('is undone by `history undo`, after which the change is pending again', async () => {
    const chain = await deployed();
    await chain.apply('staging', withShop({ image: 'demo/shop:2', env: { NEW: '1' } }));
    const { hash } = await chain.promote();
    expect(await cli(chain, `history undo ${hash} --yes`)).toMatchObject({ exit: 0 });
    expect(shopIn(chain).image).toBe('demo/shop:1');
    expect((await chain.states())['staging-1']).toMatchObject({ prod: 'pending' });
  });
});

describe('a reverted change', () => {
  test('restores what the target had, and returns only together with its fix', async () => {
    const chain = await deployed();
    await chain.apply('prod', withShop({ image: 'demo/shop:fix' }, { own: shop }));
    await chain.apply(
      'staging',
      withShop({ image: 'demo/shop:2', env: { A: '1' } }, { own: shop, extra: shop }),
    );
    await chain.promote({ take: [image] });
    expect((await cli(chain, 'change revert staging-1 --yes')).out).toContain(
      'reverted staging-1 in prod',
    );
    expect([...chain.view().services.keys()]).toEqual(['own', 'shop']);
    expect([shopIn(chain).image, shopIn(chain).env]).toEqual(['demo/shop:fix', {}]);
    expect((await chain.promote()).changes).toEqual([]);
    await chain.apply('staging', withShop({ image: 'demo/shop:3', env: { A: '1' } }));
    expect((await chain.promote({ take: [image] })).changes).toEqual(['staging-1', 'staging-2']);
    expect(shopIn(chain)).toMatchObject({ image: 'demo/shop:3', env: { A: '1' } });
    // Reverting only the fix would deploy the version that was reverted before.
    expect((await cli(chain, 'change revert staging-2 --yes')).error).toContain('add staging-1');
    expect((await cli(chain, 'change revert staging-2 staging-1 --yes')).exit).toBe(0);
    expect(shopIn(chain).image).toBe('demo/shop:fix');
  });

  test("restores the target's own values, which a promotion overwrites only by choice", async () => {
    const chain = await deployed();
    const file = { ...withShop({ env: { URL: 's', GONE: 's' } }), config: { sender: {} } };
    await chain.apply('staging', file, {
      localVariables: { shop: ['GONE', 'URL'] },
      set: { sender: 's' },
    });
    await chain.promote({ set: { URL: 'p1', GONE: 'p2', sender: 'p3' } });
    await chain.apply('staging', withShop({ env: { URL: 'localhost' } }), {
      localVariables: { shop: [] },
      prune: true,
    });
    expect((await chain.refused('cluster/promote')).message).toContain(
      'variable URL of service shop is p1 in prod',
    );
    await chain.promote({ take: ['services/shop/env/URL'] });
    expect([shopIn(chain).env, chain.view().values.size]).toEqual([{ URL: 'localhost' }, 0]);
    await chain.call('change/revert', { names: ['staging-2'] });
    expect([shopIn(chain).env, chain.view().values.get('sender')?.own]).toEqual([
      { URL: 'p1', GONE: 'p2' },
      'p3',
    ]);
  });
});

test('a new environment starts with the definitions of the next, but not with its values or sites', async () => {
  const chain = await deployed();
  const sites = { 'test.example.com': { service: 'shop', lb: 'web' } };
  const file = { ...withShop({ ports: [{ container: 80 }] }), config: { sender: {} }, sites };
  await chain.apply('staging', file, { set: { sender: 'test' } });
  const { notes } = await chain.call<{ notes: string[] }>('env/create', {
    name: 'dev',
    before: 'staging',
  });
  expect(notes.join('\n')).toMatch(/copied 1 service.*test\.example\.com.*no value for sender/s);
  expect(shopIn(chain, 'dev').ports).toHaveLength(1);
  expect([chain.view('dev').values.get('sender')!.own, chain.view('dev').sites.size]).toEqual([
    undefined,
    0,
  ]);
  expect((await chain.promote({ env: 'staging' })).changes).toEqual([]);
  await chain.promote({ set: { sender: 'x' }, site: { 'test.example.com': 'example.com' } });
  expect(shopIn(chain).ports).toHaveLength(1);
});
