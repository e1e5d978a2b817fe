import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildPage } from '../../../bootstrap/web-ui/page-build.ts';
import { newCluster } from '../trust/cluster.ts';
import type { TestCluster } from '../trust/cluster.ts';
import { overHttps, startWorld } from './world.ts';
import type { Answer, World } from './world.ts';

let cluster: TestCluster;
let world: World;
const get = (path: string, headers: Record<string, string> = {}): Promise<Answer> =>
  overHttps(world, cluster.founding.caPem, { path, method: 'GET', headers });

beforeAll(async () => {
  cluster = await newCluster();
  world = await startWorld(cluster);
});
afterAll(async () => world.stop());

test('serves the web UI without a login, with a policy that allows only its own scripts', async () => {
  const moved = await get('/');
  expect([moved.status, moved.headers['location']]).toEqual([302, 'ui/']);
  const page = await get('/ui/');
  expect(page.status).toBe(200);
  const policy = String(page.headers['content-security-policy']);
  expect(policy).toContain("default-src 'none'; script-src 'self'; style-src 'self' 'nonce-");
  expect(policy).not.toMatch(/unsafe|\*|http/);
  expect(page.headers).toMatchObject({
    'cache-control': 'no-store',
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
  });
  expect(page.headers).not.toHaveProperty('set-cookie');
  const [, nonce = ''] = /'nonce-([\w-]{20,})'/.exec(policy) ?? [];
  expect(page.text).toContain(`content="${nonce}"`);
  expect((await get('/ui/')).headers['content-security-policy']).not.toBe(policy);
});

test("serves every view's URL, caches scripts indefinitely, and serves no other files", async () => {
  const view = '/ui/services/mail?find=x';
  const found = (await get(view)).text.matchAll(/(?:src|href)="([^"]+)"/g);
  // Resolve the URLs as a browser would. None may start with '/', so that they also work under a proxy's path prefix.
  const addresses = [...found].map(([, address = '']) => address);
  const scripts = addresses.map((address) => new URL(address, `https://h1${view}`).pathname);
  expect(addresses.filter((address) => address.startsWith('/'))).toEqual([]);
  expect(scripts.length).toBeGreaterThan(2);
  for (const path of scripts) {
    const file = await get(path, { 'accept-encoding': 'gzip' });
    expect([path, file.status, file.headers['content-encoding']]).toEqual([path, 200, 'gzip']);
    expect(file.headers['cache-control']).toContain('immutable');
  }
  expect((await get('/ui/main-AAAA.js')).status).toBe(404);
  expect((await get('/ui/..%2f..%2fpackage.json')).text).toContain('<!doctype html>');
  expect((await get('/api/v1/cluster/live')).status).toBe(401);
});

test("keeps the web UI's initial download small", async () => {
  const { files, metafile } = await buildPage();
  const first = new Set(['index.html']);
  const add = (name: string): void => {
    const place = Object.keys(metafile.outputs).find((one) => one.endsWith(`/${name}`)) ?? '';
    if (first.has(name)) return;
    first.add(name);
    for (const { path, kind } of metafile.outputs[place]?.imports ?? [])
      if (kind === 'import-statement') add(path.split('/').at(-1) ?? '');
  };
  const index = Buffer.from(files.get('index.html') ?? []).toString();
  for (const [, name = ''] of index.matchAll(/HERE([\w.-]+)"/g)) add(name);
  const sizes = [...first].map((name) => gzipSync(files.get(name) ?? '', { level: 9 }).length);
  expect(sizes.length).toBeGreaterThan(3);
  expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThanOrEqual(80_000);
});
