/** Checks a stored image against a registry on loopback that has moved its tag and deleted the previous image. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { imageOperations } from '../../../daemon/operations/images/image.ts';
import updates from '../../../plugins/updates/daemon.ts';
import { eventually } from '../../await.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';

const digest = `sha256:${'d'.repeat(64)}`;

async function deployed(level: number, localImageId: string | null = null) {
  const requests: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    response.writeHead(url.includes('/blobs/') ? 404 : 200, { 'docker-content-digest': digest });
    response.end(JSON.stringify({ config: { digest: 'sha256:2' } }));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const image = `127.0.0.1:${(server.address() as AddressInfo).port}/app:stable`;
  const node = new FakeNode(['h1']);
  Object.assign(node.host('h1'), { roles: ['web'], level });
  const stored = {
    manifest: 'a'.repeat(64) as Hash,
    imageId: 'sha256:1',
    sizeBytes: 5,
    layers: [],
  };
  const runtime = {
    localImageId: async () => localImageId,
    imagePlatform: async () => 'linux/amd64',
    pushImage: async (reference: string) => ({ reference, ...stored, platform: 'linux/amd64' }),
    registryAccess: async () => ({ login: null, isInsecure: true }),
  };
  const operations = [
    ...applyOperations,
    ...envOperations,
    ...imageOperations,
    ...updates.operations!({} as never),
  ];
  const run = (call: string, params: object = {}) =>
    runOperation(operations, call, params, { node, runtime });
  node.doc.edit(session.id, 'level', [levelPut(level)]);
  const services = { app: { role: 'web', image } };
  await run('desired/apply', {
    text: JSON.stringify({ apiVersion: 'trellis/v1', roles: { web: {} }, services }),
    source: 'shop',
  });
  return { run, image, requests, services };
}

test('an image that Trellis has pulled is no local build, until another is pushed in its place', async () => {
  const { run, image } = await deployed(9);
  expect(await run('image/outdated')).toMatchObject([{ movedTo: digest, isFromRegistry: true }]);
  await run('image/push', { image });
  expect(await run('image/outdated')).toMatchObject([{ movedTo: digest, isFromRegistry: false }]);
});

test.each([
  ["the host's own image", 9, 'sha256:1'],
  ['an image below level 9', 8, null],
])('%s has no recorded origin', async (_, level, localImageId) => {
  const { run } = await deployed(level, localImageId);
  expect(await run('image/outdated')).toMatchObject([{ movedTo: digest, isFromRegistry: false }]);
});

test('with updates.check off, only an explicit check contacts the registry', async () => {
  const { run, image, requests } = await deployed(9);
  await run('env/set', { key: 'updates.check', value: 'off' });
  expect(await run('image/outdated', { ifEnabled: true })).toMatchObject([
    { image, movedTo: null, isSkipped: true },
  ]);
  expect(requests).toEqual([]);
  expect(await run('image/outdated')).toMatchObject([{ movedTo: digest }]);
  await run('env/set', { key: 'updates.check', value: 'daily' });
  expect(await run('image/outdated', { ifEnabled: true })).toMatchObject([{ movedTo: digest }]);
});

test('a registry that does not respond delays neither the other images nor the check of another project', async () => {
  const { run, requests, services } = await deployed(9);
  const released = Promise.withResolvers<void>();
  const slow = createServer((_, response) => void released.promise.then(() => response.end()));
  onTestFinished(() => void slow.close());
  await once(slow.listen(0, '127.0.0.1'), 'listening');
  const image = `127.0.0.1:${(slow.address() as AddressInfo).port}/a:stable`;
  const file = { apiVersion: 'trellis/v1', services: { a: { role: 'web', image } } };
  await run('desired/apply', { text: JSON.stringify(file), source: 'slow' });
  const asked = once(slow, 'request');
  const all = run('image/outdated');
  await asked;
  await eventually(() => requests.length > 0, { withinMs: 15_000 });
  const own = await run('image/outdated', { project: 'shop' });
  expect(own).toMatchObject([{ image: services.app.image, movedTo: digest }]);
  released.resolve();
  expect(await all).toMatchObject([
    { movedTo: digest },
    { error: expect.stringContaining('no digest') },
  ]);
});
