/** Pushes to the registry of an environment that is protected by the rules of promotion. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock as clock } from '../../../daemon/base/clock.ts';
import { silentLog as log } from '../../../daemon/base/logger.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { BlobStore } from '../../../daemon/store/blobs.ts';
import { registryMount } from '../../../plugins/registry/server.ts';
import { Uploads, uploadsKey } from '../../../plugins/registry/uploads.ts';
import type { Chained } from '../../page/chained.ts';
import { cli, deployed, withShop } from '../promotion/fixture.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { eventually } from '../../await.ts';
import { Timers } from '../../../plugins/timers.ts';

const domain = 'trellis.example.com';

/** Serves production's registry on loopback, and returns functions that push an image like Docker, or send one request. */
async function registryOf(chain: Chained, timers: ManualClock = new ManualClock()) {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-registry-'));
  const freeBytes = async () => Infinity;
  const store = new BlobStore({ dir, diskFloorBytes: 1, chunkBytes: 1, log, freeBytes });
  const blobs = Object.assign(store, { fetch: () => Promise.reject(new Error('no other host')) });
  const uploads = new Uploads({ blobs, clock, timers: new Timers(clock), log }, dir);
  chain.world.services.set('blobs', blobs).set(uploadsKey, uploads);
  const session = chain.world.session({});
  const { node, roster } = chain.world.host(0);
  const member = { node, roster, sessions: { get: () => session } };
  const host = { member, blobs, log, timers: new Timers(timers) } as unknown as HostContext;
  const mount = registryMount(host, uploads);
  const run = async ({
    group,
    command,
    params,
  }: {
    group: string;
    command: string;
    params?: unknown;
  }) =>
    command === 'login'
      ? { session: session.id }
      : chain.call(`${group}/${command}`, params as object);
  const exchange = {
    address: '127.0.0.1',
    bus: { run, authorize: () => true },
    countLogin: () => undefined,
    allowUpload: () => undefined,
  };
  const server = createServer(
    (asked, response) => void mount({ ...exchange, request: asked, response }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    uploads.stop();
    rmSync(dir, { recursive: true, maxRetries: 5 });
  });
  const { port } = server.address() as AddressInfo;
  const send = async (method: string, path: string, body: string) => {
    const options = {
      host: '127.0.0.1',
      port,
      method,
      auth: 'anna:x',
      headers: { host: domain, 'user-agent': 'containerd/2.3.0' },
    };
    const sent = request({ ...options, path: `/v2/shop/${path}` }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return { status: response.statusCode, body: await text(response) };
  };
  const upload = async (body: string) => {
    const digest = `sha256:${createHash('sha256').update(body).digest('hex')}`;
    await send('POST', `blobs/uploads/?digest=${digest}`, body);
    return { digest, size: body.length };
  };
  const push = async (tag: string, content: string) => {
    const layer = await upload(content);
    const rootfs = { diff_ids: [layer.digest] };
    const config = await upload(JSON.stringify({ os: 'linux', architecture: 'amd64', rootfs }));
    return await send('PUT', `manifests/${tag}`, JSON.stringify({ config, layers: [layer] }));
  };
  return { push, send };
}

test('replacing a tag that a service uses is refused with steps that work', async () => {
  const chain = await deployed();
  const sites = { [domain]: { service: 'trellis', lb: 'web' } };
  await chain.apply('prod', { sites }, { source: 'sites.yaml' });
  const { push } = await registryOf(chain);
  expect(await push('1', 'first')).toMatchObject({ status: 201 });
  await chain.apply('prod', withShop({ image: `${domain}/shop:1` }));

  const untested = await push('1', 'second');
  expect(untested.status).toBe(409);
  expect(untested.body).toMatch(/has not run in staging; push the image under a new tag/);
  expect(untested.body).not.toContain('--confirm-env');

  await chain.call('env/set', { key: 'direct', value: 'no' });
  expect((await push('1', 'second')).body).toMatch(/under a new tag.*--draft NAME/);
  expect(await push('2', 'second')).toMatchObject({ status: 201 });
  const update = `service update shop --image ${domain}/shop:2 --draft fix --yes`;
  for (const line of [update, 'promote fix --yes --confirm-env prod'])
    expect(await cli(chain, line)).toMatchObject({ exit: 0 });
  expect(chain.view().services.get('shop')?.image).toBe(`${domain}/shop:2`);
});

test('containerd is told to retry while it waits for other uploads', async () => {
  const [chain, timers] = [await deployed(), new ManualClock()];
  const sites = { [domain]: { service: 'trellis', lb: 'web' } };
  await chain.apply('prod', { sites }, { source: 'sites.yaml' });
  const { send } = await registryOf(chain, timers);
  for (let count = 0; count < 8; count++) await send('POST', 'blobs/uploads/', '');
  const before = timers.pending().length;
  const ninth = send('POST', 'blobs/uploads/', '');
  await eventually(() => timers.pending().length > before, { withinMs: 10_000 });
  await timers.advance(29_000);
  expect(await ninth).toMatchObject({ status: 429, body: expect.stringContaining('push again') });
});
