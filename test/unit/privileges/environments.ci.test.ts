/** Tests the indirect ways to a privilege, such as undoing and promoting, with the real commands. */
import { expect, test } from 'vitest';
import { sampleKey } from '../accounts/sample-key.ts';
import { deployed, withShop } from '../promotion/fixture.ts';

const [otto, env] = [{ operator: 'otto' }, 'staging'];

async function withOtto() {
  const chain = await deployed();
  chain.world.addOperator('otto', [
    { right: 'operator', env },
    { right: 'viewer', env: 'prod' },
  ]);
  return chain;
}

test('an operator cannot clear, undo or revert a privileged setting, but an admin of that environment can', async () => {
  const chain = await withOtto();
  chain.world.addOperator('sadie', [{ right: 'admin', env }]);
  const [sadie, key] = [{ operator: 'sadie' }, 'syslog.upstream'];
  const { hash } = await chain.call<{ hash: string }>(
    'env/set',
    { env, key, value: '192.0.2.5' },
    sadie,
  );
  for (const [name, params] of [
    ['env/set', { key, value: 'off' }],
    ['history/undo', { hash }],
    ['operator/revert', { name: 'sadie' }],
  ] as const)
    expect((await chain.refused(name, { env, ...params }, otto)).message).toContain(
      'clears the setting',
    );
  expect(await chain.call('history/undo', { env, hash }, sadie)).toMatchObject({ changed: 1 });
});

test('allowed directories never overlap a program or home, whichever comes first', async () => {
  const chain = await withOtto();
  const set = (key: string, value: string) => ({ env, key, value });
  const refusal = async (key: string, value: string) =>
    (await chain.refused('env/set', set(key, value))).message;
  await chain.call('env/set', set('backup.command', '/srv/scripts/upload'));
  await chain.call('account/add', { env, name: 'deploy', keys: [sampleKey(1)] });
  for (const path of ['/srv', '/srv/scripts/', '/home/deploy/data'])
    expect(await refusal('paths.allow', path)).toContain('overlaps');
  for (const path of ['/', '/home', '/etc/app', '/srv/disks/a', '/mnt/../root', 'photos', '/mnt/*'])
    expect(await refusal('paths.allow', path)).toContain('paths.allow takes directories');
  expect((await chain.refused('env/set', set('paths.allow', '/mnt'), otto)).code).toBe('FORBIDDEN');
  await chain.call('env/set', set('paths.allow', '/mnt/my photos/, /data'));
  expect(await chain.call('env/show', { env })).toMatchObject({
    settings: { 'paths.allow': '/mnt/my photos /data' },
  });
  for (const path of ['/data/upload', '/srv/trellis/shop/upload'])
    expect(await refusal('backup.command', path)).toContain('overlaps');
});

test('promoting backward needs the permission to read the values of the source', async () => {
  const chain = await withOtto();
  await chain.apply('staging', withShop({ env: { TOKEN: 'hunter22' } }));
  await chain.call('cluster/promote', {});
  const { message } = await chain.refused(
    'cluster/promote',
    { env, from: 'prod', dryRun: true },
    otto,
  );
  expect(message).toContain('read the change sets of environment prod');
});

test("a viewer's digest of a promotion does not depend on a hidden value", async () => {
  const chain = await withOtto();
  const digests = [];
  for (const TOKEN of ['one', 'two']) {
    await chain.apply('staging', withShop({ env: { TOKEN } }));
    for (const actor of [otto, {}])
      digests.push(
        (await chain.call<{ digest: string }>('cluster/promote', { dryRun: true }, actor)).digest,
      );
  }
  expect([digests[0] === digests[2], digests[1] === digests[3]]).toEqual([true, false]);
});
