/** Tests against a misbehaving mock engine that no response can harm the daemon. */
import { type RequestListener, type ServerResponse, createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import type { PluginContext } from '../../../plugins/api.ts';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import { Engine, type EngineEvent } from '../../../plugins/docker/engine/engine.ts';
import { findEngineProblems } from '../../../plugins/docker/engine/engine-client.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { eventually } from '../../await.ts';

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

async function engineThat(answer: RequestListener, config = {}): Promise<Engine> {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-engine-'));
  closers.push(() => rmSync(dir, { recursive: true, force: true }));
  const socket = join(dir, 'docker.sock');
  await serve(answer, socket);
  const context = {
    timers: new Timers(systemClock),
    log: { debug: quiet, info: quiet, warn: quiet },
  } as unknown as PluginContext;
  return new Engine(
    context,
    { ...defaultDockerConfig, ...config, endpoint: `unix://${socket}` },
    [],
  );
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

/** With systemd's socket activation, a stopping engine serves its open connections, and new ones wait. */
async function restartingEngine(pingTimeoutMs: number) {
  const streams: ServerResponse[] = [];
  const open = new Set<Socket>();
  const waiting: (() => void)[] = [];
  const events: EngineEvent[] = [];
  let [isStopping, isConnected] = [false, false];
  const engine = await engineThat(
    ({ url = '', socket }, response) => {
      const answer = (): void => {
        open.add(socket);
        response.setHeader('content-type', 'application/json');
        if (!url.includes('/events')) return void response.end('{}');
        streams.push(response);
        response.flushHeaders();
      };
      if (isStopping && !open.has(socket)) waiting.push(answer);
      else answer();
    },
    { pingTimeoutMs },
  );
  closers.push(() => void engine.stop());
  engine.listen({
    onEvent: (event) => events.push(event),
    onRelist: () => (isConnected = true),
    isStopping: () => false,
    onRemoval: quiet,
    onState: quiet,
  });
  await eventually(() => isConnected, soon);
  const list = () => engine.call('list containers', () => engine.docker.listContainers());
  await list();
  const kill = (ID: string) =>
    streams.at(-1)!.write(`${JSON.stringify({ Action: 'kill', Actor: { ID } })}\n`);
  const stop = async (): Promise<void> => {
    isStopping = true;
    kill('a');
    await eventually(() => waiting.length > 0, soon);
    kill('b');
  };
  const start = async (): Promise<void> => {
    await Promise.all(streams.splice(0).map((one) => new Promise((done) => one.end(done))));
    isStopping = false;
    setImmediate(() => setImmediate(() => waiting.splice(0).forEach((answer) => answer())));
  };
  const shutdowns = async (count: number) => {
    await eventually(() => events.length === count, soon);
    return events.map(({ isShutdown }) => isShutdown === true);
  };
  return { engine, list, kill, stop, start, shutdowns };
}

const soon = { withinMs: 5_000, everyMs: 5 };

test('sends no calls to a stopping engine, and counts it as absent instead of hung', async () => {
  const { engine, list, stop, start, shutdowns } = await restartingEngine(300);
  await stop();
  await expect(list()).rejects.toThrow(/container engine .* is stopping or starting/);
  expect([await engine.ping(), await shutdowns(2)]).toEqual(['absent', [true, true]]);
  await start();
  await eventually(() => engine.state === 'ok', soon);
  await list();
});

test('recognizes a restart that ends before a ping times out, but not a single kill', async () => {
  const { kill, stop, start, shutdowns } = await restartingEngine(5_000);
  kill('a');
  expect(await shutdowns(1)).toEqual([false]);
  await stop();
  await start();
  expect(await shutdowns(3)).toEqual([false, true, true]);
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
