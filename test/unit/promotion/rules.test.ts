import { describe, expect, test } from 'vitest';
import { fileOf } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';
import { approve, request, turnOn } from '../../page/approving.ts';

const tagged = (tag: number | string) => withShop({ image: `demo/shop:${tag}` });
const ben = { operator: 'ben' };

describe('an edit that the previous environment never ran', () => {
  test('needs both tickets in order, for the same operator and fields, within ten minutes', async () => {
    const chain = await deployed(['prod', 'prod', 'staging']);
    chain.world.addOperator('ben', [{ right: 'operator', env: 'prod' }]);
    const warn = async (more: object, actor = {}) =>
      (
        await chain.refused(
          'desired/apply',
          { ...fileOf(tagged(9)), overrideEnv: 'prod', ...more },
          actor,
        )
      ).details as { step: number; ticket: string };
    const first = await warn({});
    expect(first).toMatchObject({
      step: 1,
      lines: ['~ services/shop/image: demo/shop:1 -> demo/shop:9'],
    });
    expect((await warn({ overrideTicket: first.ticket.replace(/^1/, '2') })).step).toBe(1);
    const { step, ticket: overrideTicket } = await warn(
      { overrideTicket: first.ticket },
      { host: 1 },
    );
    expect(step).toBe(2);
    expect((await warn({ overrideTicket, overrideEnv: 'staging' })).step).toBe(2);
    expect((await warn({ overrideTicket }, ben)).step).toBe(1);
    expect((await warn({ overrideTicket, ...fileOf(tagged(8)) })).step).toBe(1);
    chain.world.setWall(chain.world.clock.wallMs() + 600_000);
    expect((await warn({ overrideTicket })).step).toBe(1);
    expect(chain.view().services.get('shop')?.image).toBe('demo/shop:1');
    await chain.apply('prod', tagged(9));
    expect(chain.world.host(0).node.past.edits()[0]?.message).toContain('both warnings confirmed');
  });

  test('needs two confirmations in the CLI', async () => {
    const chain = await deployed();
    const update = 'service update shop --image demo/shop:9';
    for (const [line, answers] of [
      [`${update} --yes`],
      [`${update} --confirm-env prod`],
      [update, ['y', 'y']],
    ] as [string, string[]?][])
      expect((await cli(chain, line, answers)).error).toContain('UNTESTED_CHANGE');
    expect(await cli(chain, update, ['y', 'prod'])).toMatchObject({
      exit: 0,
      error: expect.stringMatching(/1 of 2.*2 of 2/s),
    });
    expect(await cli(chain, `${update}9 --yes --confirm-env prod`)).toMatchObject({ exit: 0 });
    expect(chain.view().services.get('shop')?.image).toBe('demo/shop:99');
  });
});

test('there is no warning for sizes, values, or what ran here or in the previous environment', async () => {
  const chain = await deployed();
  await chain.apply('staging', tagged(2));
  await chain.apply('staging', tagged(3));
  await chain.apply('prod', tagged('fix'));
  for (const file of [tagged(2), tagged('fix'), withShop({ count: { perRole: 2 } })])
    expect(await chain.call('desired/apply', fileOf(file))).toMatchObject({
      hash: expect.any(String),
    });
});

test('`direct` limits edits, but not scaling, drafts or promotions', async () => {
  const chain = await deployed();
  chain.world.addOperator('ben', [{ right: 'operator', env: 'prod' }]);
  for (const tag of [2, 3]) await chain.apply('staging', tagged(tag));
  await chain.call('env/set', { key: 'direct', value: 'admin' });
  expect((await chain.refused('env/set', { key: 'direct', value: 'yes' }, ben)).code).toBe(
    'FORBIDDEN',
  );
  const { hash } = chain.world.host(0).node.past.edits()[0]!;
  expect((await chain.refused('history/undo', { hash }, ben)).code).toBe('FORBIDDEN');
  expect((await chain.refused('desired/apply', fileOf(tagged(2)), ben)).message).toContain(
    'no direct edits',
  );
  await chain.apply('prod', withShop({ count: { perRole: 2 } }), {}, ben);
  await chain.apply('prod', tagged(2));
  await chain.call('env/set', { key: 'direct', value: 'no' });
  expect((await cli(chain, 'service update shop --image demo/shop:3 --yes')).error).toContain(
    'no direct edits',
  );
  await chain.apply('prod', tagged(3), { draft: 'fix' }, ben);
  await chain.promote({ what: ['fix'] }, ben);
  expect(chain.view().services.get('shop')?.image).toBe('demo/shop:3');
});

test('an operator without the right leaves a pending change, and one of the target cannot publish', async () => {
  const chain = await deployed();
  chain.world.addOperator('ben', [
    { right: 'operator', env: 'staging' },
    { right: 'viewer', env: 'prod' },
  ]);
  chain.world.addOperator('ci', [{ right: 'operator', env: 'prod' }]);
  await chain.apply('staging', tagged(2), {}, ben);
  expect(await chain.promote({}, { operator: 'ci' })).toMatchObject({
    changes: [],
    warnings: [expect.stringContaining('unpublished')],
  });
  expect((await chain.refused('cluster/promote', {}, ben)).message).toMatch(
    /staging-1 is pending; anna, ci can finish/,
  );
  expect(await chain.promote({}, { operator: 'ci' })).toMatchObject({
    changes: ['staging-1'],
    authors: ['ben'],
  });
  await chain.apply('staging', withShop({ privileged: true }));
  await chain.call('change/publish', { name: 'root', env: 'staging' });
  expect((await chain.refused('cluster/promote', {}, { operator: 'ci' })).code).toBe('FORBIDDEN');
});

test('with approval of changes, an author cannot promote, even if another operator publishes', async () => {
  const chain = await deployed();
  chain.world.addOperator(
    'ben',
    ['prod', 'staging'].map((env) => ({ right: 'operator' as const, env })),
  );
  await chain.call('env/set', { key: 'approval', value: 'changes' });
  await chain.apply('staging', tagged(2));
  await chain.call('change/publish', { name: 'v2', env: 'staging' }, ben);
  expect((await chain.refused('cluster/promote')).message).toMatch(
    /anna is an author.*ben can finish/,
  );
  const { out } = await cli(chain, 'change show v2 --format yaml');
  expect(
    (await chain.refused('cluster/promote', { text: out.replace('v2', 'other') })).message,
  ).toContain('anna is an author');
  await chain.promote({}, ben);
  await chain.call('env/set', { key: 'approval', value: 'off' });
  await chain.apply('staging', tagged(3));
  expect((await chain.promote()).changes).toEqual(['staging-1']);
});

test('a value with perEnvironment cannot have a default', async () => {
  const chain = await deployed();
  const file = fileOf({ config: { sender: { perEnvironment: true, default: 'x' } } });
  expect((await chain.refused('desired/apply', file)).message).toContain('cannot have a default');
});

test('with approval of plans, a promotion is saved until it is approved, and pending again if it is withdrawn', async () => {
  const chain = await deployed(['prod', 'prod', 'staging']);
  const { world } = chain;
  world.addOperator('ben', [{ right: 'operator', env: 'prod' }]);
  await chain.call('env/set', { key: 'direct', value: 'no' });
  await turnOn(world);
  await chain.apply('staging', tagged(2));
  const id = await request(world, 'cluster/promote', {});
  expect((await chain.states())['staging-1']).toMatchObject({ prod: 'saved' });
  expect((await cli(chain, `plan withdraw ${id} --yes`)).error).not.toContain('error');
  expect((await chain.states())['staging-1']).toMatchObject({ prod: 'pending' });
  await approve(world, await request(world, 'cluster/promote', {}));
  expect(world.host(0).node.committedPlan()?.inputs.services).toMatchObject([
    { image: 'demo/shop:2' },
  ]);
});
