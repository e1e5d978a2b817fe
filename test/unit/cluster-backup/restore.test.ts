import { expect, test } from 'vitest';
import commands from '../../../plugins/cluster-backup/commands.ts';
import { restoreConfiguration } from '../../../plugins/cluster-backup/restore.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { fieldsOf } from '../../../plugins/cluster-backup/create.ts';
import { recordPuts, sourcePut } from '../../../plugins/git/schema.ts';
import { driftOf, fingerprintOf } from '../../../plugins/git/drift.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { awaitingIsolation } from '../../../crdt/projects/isolation.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { handle } from '../../../daemon/operations/handle.ts';

test("a restore leaves out the old cluster's pools, volumes and machines", async () => {
  const node = new FakeNode(['h1']);
  await runOperation(envOperations, 'env/set', { key: 'level', value: `${knownLevel}` }, { node });
  const metal = ['machine/m1', 'window/lan', 'rescue/h2', 'version/base-1'];
  const pointers = ['/pools/h1', '/volumes/db', ...metal.map((path) => `/metal/${path}`)];
  const settings = pointers.map((pointer) => ({ object: 'settings', pointer, value: '{}' }));
  const restore = handle(commands['backup write'], (context) =>
    restoreConfiguration(context, {
      fields: [JSON.stringify(settings)],
      hosts: [],
      createdMs: 0,
      level: knownLevel,
    }),
  );
  await runOperation([restore], 'backup/write', {}, { node });
  expect(node.envView().block).toBeUndefined();
  expect(node.envView().metal).toEqual({ 'version/base-1': '{}' });
});

test('a restore without images rebuilds a Git project, and only real changes count as drift', async () => {
  const [old, node] = [new FakeNode(['h1']), new FakeNode(['h1'])];
  for (const one of [old, node])
    await runOperation(
      envOperations,
      'env/set',
      { key: 'level', value: `${knownLevel}` },
      { node: one },
    );
  const text = `apiVersion: trellis/v1
roles: { web: {} }
services: { shop-web: { role: web, image: shop-web }, shop-db: { role: web, image: 'demo/db:1' } }`;
  await runOperation(applyOperations, 'desired/apply', { text, source: 'shop' }, { node: old });
  const images = new Map([['shop-web', { imageId: 'sha256:built' }]]) as never;
  const deployed = fingerprintOf({ ...old.envView(), images }, 'shop');
  const lists = { paths: [], envFiles: [], profiles: [] };
  const access = { localImages: false, hasCredentials: false, hostKey: '', deployKey: '' };
  const source = { url: 'https://git.test/shop', branch: 'main', intervalMs: 60_000, role: null };
  const git = [
    sourcePut('shop', { ...source, ...lists, ...access }),
    ...recordPuts('shop', { fingerprint: [...deployed, 'site removed.test 0'], request: 'old' }),
  ];
  const fields = [...fieldsOf(old.reader(), false), JSON.stringify(git)];
  const restore = handle(commands['backup write'], (context) =>
    restoreConfiguration(context, { fields, hosts: [], createdMs: 0, level: knownLevel }),
  );
  await runOperation([restore], 'backup/write', {}, { node });
  expect(driftOf(node.envView(), 'shop')).toEqual(['site removed.test']);
  expect(node.envView().gitProjects?.get('shop')?.request).not.toBe('old');
});

test.each([
  [9, ['shop']],
  [10, []],
])('a backup of level %i leaves these projects open: %j', async (level, open) => {
  const [old, node] = [new FakeNode(['h1']), new FakeNode(['h1'])];
  await runOperation(envOperations, 'env/set', { key: 'level', value: `${knownLevel}` }, { node });
  const text = `apiVersion: trellis/v1
roles: { web: {} }
storage: { shop: { role: web, path: /srv/trellis/shop } }`;
  await runOperation(applyOperations, 'desired/apply', { text, source: 'shop' }, { node: old });
  const fields = fieldsOf(old.reader(), false);
  const restore = handle(commands['backup write'], (context) =>
    restoreConfiguration(context, { fields, hosts: [], createdMs: 0, level }),
  );
  await runOperation([restore], 'backup/write', {}, { node });
  expect(awaitingIsolation(node.envView()).map(({ name }) => name)).toEqual(open);
});
