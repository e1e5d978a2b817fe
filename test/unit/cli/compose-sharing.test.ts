/** Tests applying projects that would share a volume, directory or name under Docker Compose. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { exportOperations } from '../../../daemon/operations/desired/export.ts';
import { projectOperations } from '../../../daemon/operations/projects/project.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

let root: string;
let node: FakeNode;
beforeEach(() => {
  root = realpathSync(mkdtempSync(path.join(tmpdir(), 'trellis-sharing-')));
  node = new FakeNode(['h1']);
  node.host('h1').roles = ['main'];
  node.doc.edit(session.id, 'level', [levelPut(knownLevel)]);
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const operations = [
  ...applyOperations,
  ...exportOperations,
  ...projectOperations,
  ...serviceOperations,
];

async function trellis(...args: string[]) {
  const remote = () => Promise.resolve({ hasFiles: false, full: [] });
  const calls = operations.map(({ group, command }) => `${group}/${command}`);
  const answers = calls.map(
    (call) =>
      [
        call,
        (params: unknown) => runOperation(operations, call, params, { node, remote }),
      ] as const,
  );
  const terminal = fakeTerminal({});
  const code = await runCli(args, terminal, () => fakeClient(Object.fromEntries(answers)));
  return { code, text: terminal.stdout() + terminal.stderr() };
}

function write(project: string, fields: string, top = ''): string {
  const directory = path.join(root, project);
  mkdirSync(directory, { recursive: true });
  const text = `services: { app: { image: demo/app:1, ${fields} } }\n${top}`;
  writeFileSync(path.join(directory, 'compose.yaml'), text);
  return directory;
}

const apply = (project: string, fields: string, top = '', ...flags: string[]) =>
  trellis('apply', '-f', write(project, fields, top), ...flags);

const withVolume = (project: string, key: string, declared: string, ...flags: string[]) =>
  apply(project, `volumes: ['${key}:/data']`, `volumes: { ${key}: { ${declared} } }`, ...flags);

const saying = (code: number, text: string) => ({ code, text: expect.stringContaining(text) });

test.each([
  ['name: files', 'name: files'],
  ['name: files', 'name: files, external: true'],
  ['', 'name: my_shop_data, external: true'],
])("refuses another project's volume { %s } as { %s }", async (first, second) => {
  expect((await withVolume('my_shop', 'data', first)).code).toBe(0);
  expect(await withVolume('blog', 'v', second)).toEqual(saying(3, 'data of project my-shop'));
  expect(node.envView().storage.has('blog')).toBe(false);
});

test('accepts the same key in two projects, and only warns about volumes that are in use', async () => {
  await withVolume('shop', 'data', 'name: files');
  expect((await withVolume('blog', 'data', '')).code).toBe(0);
  expect(await withVolume('blog', 'data', 'name: files')).toEqual(saying(0, 'of project shop'));
});

test('refuses an external volume without files, unless it may start empty', async () => {
  expect(await withVolume('shop', 'data', 'external: true')).toEqual(saying(3, '`--empty`'));
  expect((await withVolume('shop', 'data', 'external: true', '--empty')).code).toBe(0);
  expect((await withVolume('shop', 'data', 'external: true')).code).toBe(0);
});

test("follows a volume's key and name separately, and exports the name", async () => {
  await withVolume('shop', 'data', 'name: one');
  expect(await withVolume('shop', 'db', 'name: one')).toEqual(saying(3, 'use the key data'));
  expect(await withVolume('shop', 'data', 'name: two')).toEqual(saying(0, 'keeps its files'));
  expect((await withVolume('shop', 'data', 'name: two')).text).not.toContain('keeps its files');
  expect(await trellis('export', '--format', 'compose')).toEqual(saying(0, 'name: two'));
});

test('refuses a directory that another project has copied, but not a second copy of a project', async () => {
  const mount = "volumes: ['../shared:/shared']";
  expect((await apply('shop', mount)).code).toBe(0);
  expect(await apply('blog', mount)).toEqual(saying(3, 'also mounted by project shop'));
  expect(await apply('shop', mount, '', '--project', 'test')).toEqual(saying(0, 'its own copy'));
});

test('joins the network of a project whose name has an underscore, and names a shared container_name', async () => {
  await apply('my_shop', 'networks: [back], container_name: main', 'networks: { back: }');
  const top = 'networks: { my_shop_back: { external: true } }';
  const second = await apply('blog', 'networks: [my_shop_back], container_name: main', top);
  expect(second).toEqual(saying(0, 'container_name main is also a name in project my-shop'));
  expect(node.envView().services.get('blog-app')?.networks).toHaveProperty(['my-shop.back']);
});

test('warns once about an external network that no project has', async () => {
  const joining = (name: string) =>
    apply('blog', `networks: [${name}]`, `networks: { ${name}: { external: true } }`);
  expect((await apply('shop', 'init: true')).text).not.toContain('no other project');
  expect(await joining('shop_defualt')).toEqual(saying(0, 'on the network shop_defualt of blog'));
  expect((await joining('shop_defualt')).text).not.toContain('no other project');
  expect((await joining('shop_default')).text).not.toContain('no other project');
});

test("names a hostname that is also another project's name, whichever is applied first", async () => {
  const collision = '`hostname: app` in project blog is also a name in project';
  await apply('shop', 'hostname: store');
  expect(await apply('blog', 'hostname: App')).toEqual(saying(0, `${collision} shop`));
  expect(await apply('wiki', 'init: true')).toEqual(saying(0, `${collision} wiki`));
  expect((await apply('blog', 'hostname: posts')).text).not.toContain('is also a name');
});

test('diffs and conflicts use the words of a Compose file', async () => {
  const directory = write('shop', 'depends_on: [db] }, db: { image: demo/db:1');
  const added = await trellis('diff', '-f', directory);
  expect(added.text).toContain('shop-app/depends_on/shop-db');
  await trellis('apply', '-f', directory);
  expect((await trellis('service', 'scale', 'app', '2')).code).toBe(0);
  const stale = await trellis('apply', '-f', directory);
  expect(stale.text).toContain('shop-app/deploy.replicas/max (now 2)');
  expect(stale.text).not.toContain('now null');
  expect(added.text + stale.text).not.toMatch(/follows|waitFor|imageVolumes/);
});
