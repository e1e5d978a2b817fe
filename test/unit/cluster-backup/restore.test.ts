import { expect, test } from 'vitest';
import { handle } from '../../../daemon/sdk/operations.ts';
import commands from '../../../plugins/cluster-backup/commands.ts';
import { restoreConfiguration } from '../../../plugins/cluster-backup/restore.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';

test("a restore leaves out the old cluster's pools, volumes and machines", async () => {
  const node = new FakeNode(['h1']);
  await runOperation(envOperations, 'env/set', { key: 'level', value: `${knownLevel}` }, { node });
  const metal = ['machine/m1', 'window/lan', 'rescue/h2', 'version/base-1'];
  const pointers = ['/pools/h1', '/volumes/db', ...metal.map((path) => `/metal/${path}`)];
  const settings = pointers.map((pointer) => ({ object: 'settings', pointer, value: '{}' }));
  const restore = handle(commands['backup write'], (context) =>
    restoreConfiguration(context, { fields: [JSON.stringify(settings)], hosts: [], createdMs: 0 }),
  );
  await runOperation([restore], 'backup/write', {}, { node });
  expect(node.envView().block).toBeUndefined();
  expect(node.envView().metal).toEqual({ 'version/base-1': '{}' });
});
