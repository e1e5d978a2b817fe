import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { exportOperations } from '../../../daemon/operations/desired/export.ts';
import { fakeClient } from '../cli/fake-client.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const shop = (name: string) => `
apiVersion: trellis/v1
storage: { ${name}: { role: web, path: /srv/trellis/${name}, driver: sync, exclusive: true } }
services: { ${name}-db: { role: web, image: db, follows: ${name}, imageVolumes: true } }
`;
const site = `
apiVersion: trellis/v1
roles: { web: {} }
services: { site: { role: web, image: site } }
`;

async function nodeWith(...projects: readonly string[]): Promise<FakeNode> {
  const node = new FakeNode(['h1']);
  node.host('h1').roles = ['web'];
  const apply = (text: string, source: string) =>
    runOperation(applyOperations, 'desired/apply', { text, source }, { node });
  await apply(site, 'site.yaml');
  for (const name of projects) await apply(shop(name), name);
  return node;
}

const exported = (node: FakeNode, given: object) =>
  runOperation(exportOperations, 'desired/export', { format: 'compose', ...given }, { node });

test('the API exports the only project, or the named one, as a Compose file', async () => {
  const node = await nodeWith('shop');
  const only = await exported(node, {});
  expect(only).toEqual({
    format: 'compose',
    text: expect.stringContaining('name: shop\nservices:\n  db:'),
  });
  const both = await nodeWith('shop', 'blog');
  await expect(exported(both, {})).rejects.toThrow('choose one with --source: blog, shop');
  expect(await exported(both, { source: 'blog' })).toMatchObject({
    text: expect.stringContaining('name: blog'),
  });
  await expect(exported(both, { source: 'none' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  expect(await exported(node, { source: 'site.yaml' })).toMatchObject({
    text: expect.stringContaining('services:\n  site:\n    image: site'),
  });
});

test('the export command prints the exported text', async () => {
  const node = await nodeWith('shop');
  const terminal = fakeTerminal({});
  const client = fakeClient({ 'desired/export': (given) => exported(node, given) as never });
  const words = ['export', '--source', 'shop', '--format', 'compose'];
  expect(await runCli(words, terminal, () => client)).toBe(0);
  expect(terminal.stdout()).toContain('name: shop\n');
});
