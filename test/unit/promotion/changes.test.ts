import { describe, expect, test } from 'vitest';
import type { ChangeDetails, ChangeList } from '../../../plugins/promotion/answers.ts';
import { parseChangeFile } from '../../../plugins/promotion/model/change-file.ts';
import { fileOf, shop } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';

describe('labeled edits', () => {
  test('are promoted alone, and name the label that they build on', async () => {
    const chain = await deployed();
    await chain.apply('staging', withShop({ image: 'demo/shop:2' }, { auth: shop }), {
      change: 'login',
    });
    await chain.apply('staging', withShop({ image: 'demo/shop:3' }), { change: 'search' });
    await chain.apply('staging', withShop({ image: 'demo/shop:3', env: { UNFINISHED: '1' } }));
    expect((await chain.refused('cluster/promote', { what: ['search'] })).message).toContain(
      'search builds on login',
    );
    const first = await chain.promote({ what: ['login'] });
    expect(first).toMatchObject({
      changes: ['login'],
      warnings: [expect.stringContaining('combination')],
    });
    expect([...chain.view().services.values()].map(({ image }) => image)).toEqual([
      'demo/shop:1',
      'demo/shop:2',
    ]);
    const { fields } = await chain.promote({ what: ['search'] });
    expect(fields).toEqual([
      { path: 'services/shop/image', from: 'demo/shop:2', to: 'demo/shop:3' },
    ]);
    expect(chain.view().services.get('shop')?.env).toEqual({});
  });

  test('form a release that passes through the chain as a whole and cannot be modified', async () => {
    const chain = await deployed(['prod', 'uat', 'dev']);
    await chain.apply('dev', { services: { auth: shop } }, { change: 'feature/login' });
    await chain.call('change/publish', { name: 'feature/login', env: 'dev' });
    const search = { services: { search: shop }, config: { index: {} } };
    await chain.apply('dev', search, { change: 'search', set: { index: 'a' } });
    await chain.apply('dev', { services: { later: shop } }, { change: 'later' });
    expect((await cli(chain, 'change publish 1.10 feature/login search --env dev')).out).toContain(
      'pending in uat',
    );
    expect((await cli(chain, 'change publish 1.10 later --env dev')).error).toContain(
      'already published',
    );
    expect((await cli(chain, 'promote 1.10 --env uat --yes')).error).toContain('--set index=VALUE');
    expect(chain.view('uat').services.size).toBe(1);
    const skipping = await chain.refused('cluster/promote', {
      what: ['1.10'],
      from: 'dev',
      set: { index: 'c' },
    });
    expect(skipping.code).toBe('UNTESTED_CHANGE');
    await chain.promote({ what: ['1.10'], env: 'uat', set: { index: 'b' } });
    chain.world.pass(60_000);
    for (const host of [0, 1, 2])
      expect((await chain.states({ host }))['1.10']).toEqual({
        dev: 'deployed',
        uat: 'deployed',
        prod: 'pending',
      });
    expect((await cli(chain, 'change ls')).out).toMatch(
      /1\.10 \(with feature\/login\).*deployed +deployed +pending/,
    );

    const { id } = await chain.call<ChangeDetails>('change/show', { name: '1.10' });
    const [yaml, json] = [
      await cli(chain, 'change show 1.10 --format yaml'),
      await cli(chain, 'change show 1.10 --format json'),
    ];
    const resaved = `\uFEFF${yaml.out.replace('"1.10"', '1.10').replaceAll('\n', '\r\n')}`;
    for (const text of [yaml.out, json.out, resaved])
      expect(parseChangeFile(text, 'f').at(-1)?.id).toBe(id);
    await chain.promote({ text: resaved, set: { index: 'c' } });
    expect([...chain.view().services.keys()]).toEqual(['auth', 'search', 'shop']);
    expect((await chain.promote()).changes).toEqual([]);
    await chain.call('change/revert', { names: ['1.10'] });
    expect([...chain.view().services.keys()]).toEqual(['shop']);
  });
});

test('a published change names the earlier one that it needs, even with --take', async () => {
  const chain = await deployed();
  for (const tag of [2, 3]) {
    await chain.apply('staging', withShop({ image: `demo/shop:${tag}` }));
    await chain.call('change/publish', { name: `v${tag}`, env: 'staging' });
  }
  expect((await cli(chain, 'change publish v4 --env staging')).exit).toBe(3);
  expect(await cli(chain, 'change publish v3 --env staging --if-changed')).toMatchObject({
    exit: 0,
    out: 'nothing to publish\n',
  });
  const { message } = await chain.refused('cluster/promote', { what: ['v3'], take: ['services'] });
  expect(message).toContain('builds on v2');
  await chain.apply('staging', withShop({ image: 'demo/shop:4' }));
  expect((await chain.promote({ what: ['v3', 'v2'] })).warnings.join()).toContain('combination');
  expect(chain.view().services.get('shop')?.image).toBe('demo/shop:3');
});

test('a service brings what it uses, and a field or an edit brings only itself', async () => {
  const chain = await deployed();
  const api = { ...shop, files: [{ file: 'api.ini', mount: '/api.ini' }] };
  const files = { 'api.ini': { template: '{{config.money}}' } };
  await chain.apply('staging', {
    ...withShop({ env: { A: '1', B: '1' } }, { api }),
    files,
    config: { money: { default: 'EUR' } },
  });
  const { hash } = (await chain.apply(
    'staging',
    withShop({ env: { A: '1', B: '1', C: '1' } }),
  )) as { hash: string };
  expect(
    (await chain.refused('cluster/promote', { what: ['services/api/image'] })).message,
  ).toContain('add services/api');
  await chain.promote({ what: ['api', 'services/shop/env/A', hash.slice(0, 8)] });
  expect(chain.view().services.get('shop')?.env).toEqual({ A: '1', C: '1' });
  expect([...chain.view().configFiles.keys(), ...chain.view().values.keys()]).toEqual([
    'api.ini',
    'money',
  ]);
});

test('a draft changes nothing until it is promoted in its own environment', async () => {
  const chain = await deployed();
  const drafted = await cli(
    chain,
    'service update shop --image demo/shop:2 --draft next --env staging',
  );
  expect(drafted.out, drafted.error).toContain('added to draft next, and not applied');
  await chain.apply('staging', { services: { extra: shop } }, { draft: 'next' });
  await chain.apply('staging', { services: { other: shop } }, { draft: 'idea' });
  expect([...chain.view('staging').services.values()]).toMatchObject([shop]);
  expect((await chain.refused('cluster/promote', { what: ['next'] })).message).toContain(
    'is a draft',
  );
  const sites = { 'example.com': { service: 'shop', lb: 'web', aliases: ['www.example.com'] } };
  const site = {
    ...fileOf({ ...withShop({ ports: [{ container: 80 }] }), sites }),
    env: 'staging',
    draft: 'next',
  };
  expect((await chain.refused('desired/apply', site)).message).toContain(
    'cannot hold sites/example.com/aliases',
  );
  await chain.call('change/rm', { name: 'idea', env: 'staging' });
  await chain.promote({ what: ['next'] }, { host: 1 });
  expect((await chain.promote()).changes).toEqual(['next']);
  expect([...chain.view().services.values()]).toMatchObject([shop, { image: 'demo/shop:2' }]);
  expect((await chain.call<ChangeList>('change/ls')).changes.map(({ name }) => name)).toEqual([
    'next',
    'v1',
  ]);
});

test('a file cannot write fields that stay, or values that a file could not have', async () => {
  const chain = await deployed();
  const attempt = async (line: string) =>
    (
      await chain.refused('cluster/promote', {
        text: `apiVersion: trellis/v1\nchange: x\nfields:\n  ${line}\n`,
      })
    ).message;
  expect(await attempt('services/shop/isEnabled: [null, false]')).toContain('cannot promote');
  expect(await attempt('accounts/eve: [null, true]')).toContain('cannot promote');
  expect(await attempt('images/demo/shop:1: [null, "abc"]')).toContain('cannot promote');
  expect(await attempt('services/shop/image: ["demo/shop:1", 7]')).toContain('not valid');
  expect(await attempt('services/shop/ports/p/container: [null, 99999]')).toContain('65535');
  expect(await attempt('services/shop/env/A: [null, "{{config.none}}"]')).toContain('none');
  expect(await attempt('services/shop/image: demo/shop:2')).toContain('the old and the new value');
  const { text } = fileOf({}) as { text: string };
  expect((await chain.refused('cluster/promote', { text })).message).toContain('trellis apply');
});

test('a viewer sees no variable in changes, differences or previews', async () => {
  const chain = await deployed();
  chain.world.addOperator(
    'vera',
    ['prod', 'staging'].map((env) => ({ right: 'viewer' as const, env })),
  );
  await chain.apply('staging', withShop({ env: { TOKEN: 'hunter22' } }));
  await chain.call('change/publish', { name: 'v2', env: 'staging' });
  const calls = [
    ['change/show', { name: 'v2' }],
    ['env/diff', { first: 'staging', second: 'prod' }],
    ['cluster/promote', { dryRun: true }],
  ] as const;
  for (const [name, params] of calls) {
    expect(JSON.stringify(await chain.call(name, params))).toContain('hunter22');
    expect(JSON.stringify(await chain.call(name, params, { operator: 'vera' }))).not.toContain(
      'hunter22',
    );
  }
  expect(
    (await chain.refused('change/show', { name: 'v2', format: 'yaml' }, { operator: 'vera' })).code,
  ).toBe('FORBIDDEN');
});
