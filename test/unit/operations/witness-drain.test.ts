import { expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { drainOperations } from '../../../daemon/operations/hosts/drain.ts';
import { FakeNode, runOperation } from './fake-node.ts';

test('a drain is refused if only witnesses could take over an exclusive service', async () => {
  const node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['db'];
  const text =
    'apiVersion: trellis/v1\nroles: { db: {} }\nservices: { db: { role: db, image: db:1, exclusive: true } }';
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  node.setInstances('h1', [{ instance: 'db-0' }]);
  const drain = () =>
    runOperation(drainOperations, 'host/drain', { host: 'h1', dryRun: true }, { node });
  node.host('h2').meta = { witness: 'true' };
  await expect(drain()).resolves.toBeDefined();
  node.host('h3').meta = { witness: 'true' };
  await expect(drain()).rejects.toThrow(/trellis host set h[23] witness=/);
});
