import { expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { blobAccess } from '../../../daemon/member/blob-access.ts';
import { worldWith } from './world.ts';

test("staging gets a file of production only if one of production's operators gives it", async () => {
  const world = await worldWith(['prod', 'staging', 'lab']);
  const [secret, upload] = ['a'.repeat(64), 'b'.repeat(64)] as [Hash, Hash];
  const use = (env: string, name: string, hash: Hash, operator = 'anna'): Promise<unknown> => {
    const text = `apiVersion: trellis/v1\nfiles: { ${name}: { content: { blob: ${hash} } } }`;
    return world.call('desired/apply', { env, text, source: name }, { operator });
  };
  const gives = (from: number, to: number, hash: Hash): boolean =>
    blobAccess(world.host(from).node, { size: () => 1, path: () => null })(
      world.host(to).node.self.node,
      hash,
    );
  await use('prod', 'key', secret);
  await world.call('env/chain', { names: ['staging', 'prod'] });
  world.addOperator('sam', [{ right: 'operator', env: 'staging' }]);
  world.pass(1_000);
  expect([
    gives(1, 0, upload),
    gives(0, 1, upload),
    gives(1, 2, upload),
    gives(2, 0, upload),
  ]).toEqual([true, false, false, false]);
  await use('staging', 'own', upload, 'sam');
  await use('staging', 'copied', secret, 'sam');
  expect([gives(0, 1, upload), gives(0, 1, secret)]).toEqual([true, false]);
  await use('staging', 'given', secret);
  expect(gives(0, 1, secret)).toBe(true);
});
