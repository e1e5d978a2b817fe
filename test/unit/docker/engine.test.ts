/** Tests against a misbehaving mock engine that no response can harm the daemon. */
import { type RequestListener, createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import type { PluginContext } from '../../../plugins/api.ts';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import { Engine } from '../../../plugins/docker/engine/engine.ts';
import { findEngineProblems } from '../../../plugins/docker/engine/engine-client.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/clock.ts';

const quiet = (): void => undefined;
const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function serve(answer: RequestListener, at: string | number): Promise<AddressInfo> {
  const server = createServer(answer);
  closers.push(() => {
    server.closeAllConnections();
    server.close();
  });
  await new Promise<void>((resolve) => {
    if (typeof at === 'string') server.listen(at, resolve);
    else server.listen(at, '127.0.0.1', resolve);
  });
  return server.address() as AddressInfo;
}

async function engineThat(answer: RequestListener): Promise<Engine> {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-engine-'));
  closers.push(() => rmSync(dir, { recursive: true, force: true }));
  const socket = join(dir, 'docker.sock');
  await serve(answer, socket);
  const context = {
    timers: new Timers(systemClock),
    log: { debug: quiet, info: quiet, warn: quiet },
  } as unknown as PluginContext;
  return new Engine(context, { ...defaultDockerConfig, endpoint: `unix://${socket}` }, []);
}

test.each(['http', 'https', 'nowhere'])(
  'treats a redirect as an error and does not follow it: %s',
  async (kind) => {
    let asked = 0;
    const { port } = await serve((_, response) => {
      asked++;
      response.end('{}');
    }, 0);
    const location =
      kind === 'nowhere' ? 'http://images/demo/site/json' : `${kind}://127.0.0.1:${port}/x`;
    const engine = await engineThat((_, response) => {
      response.writeHead(301, { location });
      response.end();
    });
    const call = engine.call('inspect image x', () => engine.docker.getImage('x').inspect());
    await expect(call).rejects.toMatchObject({ code: 'ENGINE_REFUSED' });
    expect(asked).toBe(0);
  },
);

test('marks the engine as hung when listing containers times out, but not when inspecting one does', async () => {
  const engine = await engineThat(({ url = '' }, response) => {
    if (url.includes('/containers/')) return;
    response.setHeader('content-type', 'application/json');
    response.end(url.includes('/version') ? '{"Version":"1","ApiVersion":"1.41"}' : 'OK');
  });
  expect(await engine.ping()).toBe('ok');
  const late = { code: 'ENGINE_UNREACHABLE' };
  const inspect = engine.call(
    'inspect x',
    (signal) => engine.docker.getContainer('x').inspect({ abortSignal: signal }),
    { timeoutMs: 50, mayBlock: true },
  );
  await expect(inspect).rejects.toMatchObject(late);
  expect(engine.state).toBe('ok');
  const list = engine.call(
    'list containers',
    (signal) => engine.docker.listContainers({ abortSignal: signal }),
    { timeoutMs: 50 },
  );
  await expect(list).rejects.toMatchObject(late);
  expect(engine.state).toBe('hung');
});

test.each([
  ['1.41', '/v1.41'],
  ['1.52', '/v1.52'],
  // An engine with a newer API than Trellis knows also supports the older versions.
  ['1.60', '/v1.52'],
  ['2.0', '/v1.52'],
  [undefined, ''],
])('uses the newest API version that both sides support: %s', async (reported, named) => {
  const asked: string[] = [];
  const engine = await engineThat(({ url = '' }, response) => {
    asked.push(url);
    if (reported !== undefined) response.setHeader('Api-Version', reported);
    response.setHeader('content-type', 'application/json');
    response.end(url.endsWith('/version') ? '{"Version":"1","ApiVersion":"1"}' : '[]');
  });
  expect(await engine.ping()).toBe('ok');
  await engine.call('list containers', () => engine.docker.listContainers());
  expect(await engine.ping()).toBe('ok');
  expect(asked).toEqual(['/_ping', `${named}/version`, `${named}/containers/json`, '/_ping']);
});

test('prefers the configured endpoint over DOCKER_HOST', async () => {
  const before = process.env['DOCKER_HOST'];
  process.env['DOCKER_HOST'] = 'tcp://127.0.0.1:9';
  try {
    const engine = await engineThat((_, response) => response.end('{}'));
    expect(await engine.ping()).toBe('ok');
  } finally {
    if (before === undefined) delete process.env['DOCKER_HOST'];
    else process.env['DOCKER_HOST'] = before;
  }
});

test.each([
  ['Engine', '29.1.0', 'iptables', ''],
  ['Engine', '29.1.0', undefined, ''],
  ['Engine', '29.1.0', 'nftables', 'nftables'],
  ['Engine', '29.1.0', 'nftables+firewalld', 'nftables'],
  ['Engine', '25.0.0', undefined, '25.0.0 rejects the static addresses'],
  ['Engine', '25.0.1', undefined, ''],
  ['Podman Engine', '3.4.4', undefined, 'Podman 3.4.4 rejects the static addresses'],
  ['Podman Engine', '5.2.5', undefined, ''],
])(
  'checks the compatibility of %s %s with the firewall backend %s',
  async (Name, Version, Driver, reported) => {
    const engine = await engineThat(({ url = '' }, response) => {
      response.setHeader('content-type', 'application/json');
      const version = { Version, ApiVersion: '1.52', Components: [{ Name, Version }] };
      const info = { CgroupDriver: 'systemd', ...(Driver && { FirewallBackend: { Driver } }) };
      response.end(JSON.stringify(url.endsWith('/version') ? version : info));
    });
    await engine.ping();
    const { product } = engine;
    const faults = product === null ? null : findEngineProblems(product, await engine.describe());
    expect(faults).toHaveLength(reported === '' ? 0 : 1);
    expect(faults?.[0]?.text ?? '').toContain(reported);
  },
);

test.each([
  ['/var/snap/docker/common/var-lib-docker', [{ todo: expect.stringContaining('snap remove') }]],
  ['/var/snapshots/docker', []],
])('recognizes whether Docker with its data in %s is a snap', (DockerRootDir, problems) => {
  expect(
    findEngineProblems({ name: 'Engine', version: '28.4.0' }, { DockerRootDir }),
  ).toMatchObject(problems);
});
