import { expect, test } from 'vitest';
import { yieldToEventLoop } from '../../../daemon/operations/yielding.ts';
import { shop } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';
import { pluginChecks } from '../../../daemon/health/checks.ts';

const image = 'services/shop/image';

test.each(['publish', 'edit', 'plan'] as const)(
  'a promotion whose host dies after its %s is not half merged, and another host finishes it',
  async (step) => {
    const chain = await deployed(['prod', 'prod', 'prod', 'staging']);
    const { world } = chain;
    await chain.apply('staging', withShop({ image: 'demo/shop:2' }, { mailer: shop }));
    const { node, daemon } = world.host(1);
    const isReached = {
      publish: () => node.at('staging').past.edits()[0]?.message === 'publish staging-1',
      edit: () => node.envView().services.size === 2,
      plan: () => node.committedPlan()?.inputs.services.length === 2,
    }[step];
    const caller = { via: 'https', session: world.session({ host: 1 }) } as const;
    void Promise.allSettled([
      daemon.bus.run({ group: 'cluster', command: 'promote', params: {} }, caller),
    ]);
    for (let turn = 0; !isReached(); turn++) {
      expect(turn).toBeLessThan(1_000);
      world.pass(20);
      await yieldToEventLoop();
    }
    // The operation cannot continue while virtual time passes, but what it has written spreads.
    world.pass(1_000);
    world.sim.crash(1, 'power');
    const images = (all: Iterable<{ image: string }>) =>
      [...all].map((one) => one.image).toSorted();
    const planned = () => images(world.host(0).node.committedPlan()!.inputs.services);
    const [before, after] = [['demo/shop:1'], ['demo/shop:1', 'demo/shop:2']];
    expect(images(chain.view().services.values())).toEqual(step === 'publish' ? before : after);
    expect(planned()).toEqual(step === 'plan' ? after : before);
    if (step === 'edit')
      expect((await chain.states())['staging-1']).toMatchObject({ prod: 'saved' });
    await chain.promote();
    expect(planned()).toEqual(after);
    expect(Object.keys(await chain.states())).toEqual(['staging-1', 'v1']);
  },
);

test('both sides of a partition can promote, and no answer is lost when it heals', async () => {
  const chain = await deployed(['prod', 'prod', 'staging']);
  const { world } = chain;
  await chain.apply(
    'prod',
    { ...withShop({ image: 'demo/shop:fix' }), config: { sender: {} } },
    { set: { sender: 'old' } },
  );
  await chain.apply(
    'staging',
    {
      ...withShop({ image: 'demo/shop:2', env: { A: '1' } }, { mailer: shop }),
      config: { sender: {} },
    },
    { set: { sender: 't' } },
  );
  world.sim.isolate(1);
  await chain.promote({ take: [image], set: { sender: 'left' } });
  await chain.promote({ keep: [image], set: { sender: 'right' } }, { host: 1 });
  world.sim.heal();
  world.pass(60_000);
  const states = await chain.states();
  expect(states).toHaveProperty('staging-1');
  for (const host of [1, 2]) {
    expect(chain.view('prod', host)).toEqual(chain.view());
    expect(await chain.states({ host })).toEqual(states);
  }
  expect([...chain.view().services.values()]).toMatchObject([
    { name: 'mailer' },
    { env: { A: '1' } },
  ]);
  const { node } = world.host(0);
  const disputed = pluginChecks().find(({ code }) => code === 'promotion-disputed')!;
  expect(disputed.find(node, 0)).toMatchObject([{ subject: image }]);
  const conflicts = node.conflicts();
  expect(conflicts.map(({ pointer }) => pointer).toSorted()).toEqual(['/own', '/service/mailer']);
  expect(
    conflicts.find(({ pointer }) => pointer === '/own')?.values.map(({ value }) => value),
  ).toEqual(expect.arrayContaining(['left', 'right']));
  for (const { id } of conflicts) {
    const { exit, error } = await cli(chain, `conflicts pick ${id} 1`);
    expect(exit, error).toBe(0);
  }
  expect(chain.view().problems).toEqual([]);
});

test('a change whose rollout fails is listed as failed, and counts as untested', async () => {
  const chain = await deployed();
  chain.world.behaviors.set('shop', { successor: { refuses: 'it ended: exit code 1' } });
  await chain.apply('staging', withShop({ image: 'demo/shop:bad' }));
  chain.world.pass(60_000);
  expect((await chain.refused('cluster/promote')).code).toBe('UNTESTED_CHANGE');
  await chain.force('cluster/promote', {});
  chain.world.pass(60_000);
  expect(await chain.states()).toEqual({
    'staging-1': { staging: 'failed', prod: 'failed' },
    v1: { staging: 'deployed', prod: 'deployed' },
  });
  expect((await cli(chain, 'change ls')).out).toContain(
    'trellis change revert staging-1 --env prod',
  );
  expect((await cli(chain, 'promote --yes --wait')).exit).not.toBe(0);
  expect((await cli(chain, 'env diff staging prod')).out).toMatch(
    /services\/shop\/image .*failed in staging and prod/,
  );
  const warning = expect.stringContaining('`trellis change revert staging-1 --env prod`');
  expect((await chain.promote()).warnings).toEqual([warning]);
  await chain.apply('staging', withShop({ image: 'demo/shop:bad' }, { mailer: shop }));
  expect(await chain.promote()).toMatchObject({ changes: ['staging-2'], warnings: [warning] });
  chain.world.behaviors.delete('shop');
  await chain.apply('staging', withShop({ image: 'demo/shop:2' }, { mailer: shop }));
  expect((await chain.promote()).warnings).toEqual([]);
});

test('a change that was published while it failed stays untested after staging is repaired', async () => {
  const chain = await deployed();
  chain.world.behaviors.set('shop', { successor: { refuses: 'it ended: exit code 1' } });
  await chain.apply('staging', withShop({ image: 'demo/shop:bad' }));
  chain.world.pass(60_000);
  await chain.call('change/publish', { name: 'bad', env: 'staging' });
  await chain.apply('staging', withShop({}));
  expect((await chain.refused('cluster/promote', { what: ['bad'] })).code).toBe('UNTESTED_CHANGE');
  const { error } = await cli(chain, 'promote bad --yes --confirm-env prod --wait');
  expect(error).toContain('trellis change revert bad --env prod');
});

test('a failed promotion says which reverted change came back with it', async () => {
  const chain = await deployed();
  await chain.apply('staging', withShop({ image: 'demo/shop:2' }));
  await chain.promote();
  await chain.call('change/revert', { names: ['staging-1'] });
  await chain.apply('staging', withShop({ image: 'demo/shop:2', env: { A: '1' } }));
  chain.world.pass(60_000);
  chain.world.behaviors.set('shop', { successor: { refuses: 'it ended: exit code 1' } });
  const { exit, error } = await cli(chain, 'promote --yes --wait');
  expect(exit).not.toBe(0);
  expect(error).toContain('staging-1 was reverted here, and is deployed again');
});
