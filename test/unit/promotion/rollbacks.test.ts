/** Rolls promoted change sets back without `change revert`, and promotes again. */
import { expect, test } from 'vitest';
import { pluginChecks } from '../../../daemon/health/checks.ts';
import { shop } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';

const second = { image: 'demo/shop:2', env: { DB: 'two' } };

async function rolledBack(command: string, others = {}) {
  const chain = await deployed();
  const { hash } = chain.world.host(0).node.past.edits()[0]!;
  await chain.apply('staging', withShop(second, others));
  await chain.promote();
  chain.world.pass(60_000);
  const { exit, error } = await cli(chain, `${command.replace('FIRST', hash)} --yes`);
  expect(exit, error).toBe(0);
  chain.world.pass(60_000);
  return chain;
}

test.each(['service rollback shop', 'project rollback shop.yaml --to FIRST'])(
  'after `%s`, a change is listed as reverted and can be promoted by name',
  async (command) => {
    const chain = await rolledBack(command, { mailer: shop });
    expect(await chain.states()).toMatchObject({
      'staging-1': { prod: 'reverted' },
      v1: { prod: 'deployed' },
    });
    const hotfixes = pluginChecks().find(({ code }) => code === 'hotfix-unpromoted')!;
    expect(hotfixes.find(chain.world.host(0).node, 0)).toEqual([]);
    expect(await chain.promote()).toMatchObject({
      changes: [],
      warnings: [expect.stringContaining('trellis promote staging-1')],
    });
    await chain.promote({ what: ['staging-1'] });
    expect([...chain.view().services.values()]).toMatchObject([{ name: 'mailer' }, second]);
    expect(await chain.promote()).toMatchObject({ changes: [], warnings: [] });
  },
);

test('a fix brings the rest of a change that was rolled back, and both can be reverted', async () => {
  const chain = await rolledBack('service rollback shop');
  const fixed = { ...second, image: 'demo/shop:3' };
  await chain.apply('staging', withShop(fixed));
  const { changes: names } = await chain.promote();
  expect(chain.view().services.get('shop')).toMatchObject(fixed);
  await chain.call('change/revert', { names });
  const { image, env } = chain.view().services.get('shop')!;
  expect([image, env]).toEqual([shop.image, {}]);
});

test('a field that was set back by hand survives a change of another field', async () => {
  const chain = await rolledBack('service update shop --image demo/shop:1');
  await chain.apply('staging', withShop({ ...second, env: { DB: 'three' } }));
  expect((await chain.promote()).warnings.join()).toContain('services/shop/image');
  await chain.promote({ what: ['staging-1'], stay: ['services/shop/image'] });
  expect(chain.view().services.get('shop')).toMatchObject({ ...shop, env: { DB: 'three' } });
  expect((await chain.promote()).warnings).toEqual([]);
});

test('a reverted change of a file returns with a later change of its service', async () => {
  const chain = await deployed();
  const version = (content: string, image = shop.image) => ({
    ...withShop({ image, files: [{ file: 'conf', mount: '/app.conf' }] }),
    files: { conf: { content } },
  });
  for (const content of ['a', 'b']) {
    await chain.apply('staging', version(content));
    await chain.promote();
  }
  await chain.call('change/revert', { names: ['staging-2'] });
  await chain.apply('staging', version('b', 'demo/shop:2'));
  expect((await chain.promote()).changes).toEqual(['staging-2', 'staging-3']);
});

/** Promotes two releases, the second one together with the first, and rolls both back. */
async function rolledBackTwice() {
  const chain = await rolledBack('service rollback shop');
  await chain.apply('staging', withShop({ ...second, image: 'demo/shop:3' }));
  await chain.promote();
  chain.world.pass(60_000);
  expect((await cli(chain, 'service rollback shop --yes')).exit).toBe(0);
  chain.world.pass(60_000);
  return chain;
}

test('a change that returns with a fix brings the later changes of its fields', async () => {
  const chain = await rolledBackTwice();
  const fixed = { image: 'demo/shop:3', env: { DB: 'three' } };
  await chain.apply('staging', withShop(fixed));
  await chain.promote();
  expect(chain.view().services.get('shop')).toMatchObject(fixed);
});

test('a later change stays reverted when only an earlier one is promoted again', async () => {
  const chain = await rolledBackTwice();
  expect((await chain.promote()).warnings.join()).toContain('trellis promote staging-1 staging-2');
  await chain.promote({ what: ['staging-1'] });
  expect(await chain.states()).toMatchObject({ 'staging-2': { prod: 'reverted' } });
  await chain.promote({ what: ['staging-2'] });
  expect(chain.view().services.get('shop')).toMatchObject({ image: 'demo/shop:3' });
});

test('`promote` names the reverted changes that it skips, and its advice deploys them', async () => {
  const chain = await rolledBack('change revert staging-1');
  expect(await chain.promote()).toMatchObject({
    changes: [],
    warnings: [expect.stringContaining('`trellis promote staging-1`')],
  });
  await chain.promote({ what: ['staging-1'] });
  expect(chain.view().services.get('shop')).toMatchObject(second);
});

test('a service that was removed by hand returns only if the change that created it is named', async () => {
  const chain = await deployed();
  await chain.apply('staging', withShop({}, { mailer: shop }));
  await chain.promote();
  await chain.apply('prod', withShop({}), { prune: true });
  await chain.apply('staging', withShop({}, { mailer: { ...shop, ...second } }));
  await expect(chain.promote({ take: ['services/mailer'] })).rejects.toThrow('builds on staging-1');
  await chain.promote({ what: ['staging-1'] });
  await chain.promote();
  expect(chain.view().services.get('mailer')).toMatchObject(second);
});
