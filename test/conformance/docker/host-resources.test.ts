/**
 * Tests on a real engine that containers with host resources, host networking or another container's network behave as
 * with `docker run`.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import {
  type InstanceChanges,
  type PluginHost,
  clusterId,
  instance,
  startPlugin,
  view,
} from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const prefix = `trellis-${clusterId.slice(0, 8)}`;
const withinMs = 15_000;
let host: TestHost;
let plugin: PluginHost;
let dir = '';

beforeAll(async () => {
  host = await createTestHost('hp');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  plugin = await startPlugin(host, h1, { config: { reconcileWaitMs: 25_000 } });
  dir = mkdtempSync(join(tmpdir(), 'trellis-host-parts-'));
}, 60_000);

afterAll(async () => {
  await host?.destroy();
  rmSync(dir, { recursive: true, force: true });
});

afterEach(async () => {
  expect((await plugin.call.reconcile(view(h1, []))).failures).toEqual([]);
}, 60_000);

function app(service: string, settings: ContainerSettings, more: Partial<InstanceChanges> = {}) {
  return instance({ service, settings, ...more });
}

const page = (text: string, port: number): string[] => [
  'sh',
  '-c',
  `mkdir -p /www; echo ${text} >/www/index.html; exec httpd -f -p ${port} -h /www`,
];

async function failuresOf(...instances: DesiredInstance[]): Promise<readonly string[]> {
  const { failures } = await plugin.call.reconcile(view(h1, instances));
  return failures.map(({ message }) => message);
}

async function run(service: string, ...command: string[]): Promise<string> {
  const { containerId } = await plugin.fact(`${service}-0`);
  const { stdout, stderr } = await plugin.call.exec(containerId, { command, isTty: false });
  return (stdout + stderr).trim();
}

/** Reconciles repeatedly, as the daemon does, until all instances are running. */
async function untilUp(...instances: DesiredInstance[]): Promise<void> {
  await eventually(
    async () => {
      await plugin.call.reconcile(view(h1, instances));
      const { instances: facts } = await plugin.facts();
      return instances.every(({ instance: name, spec }) =>
        facts.some((one) => one.instance === name && one.state === 'running' && one.spec === spec),
      );
    },
    { withinMs, everyMs: 200 },
  );
}

test('mounts host directories and files, and reports a missing path without creating it', async () => {
  const photos = join(dir, 'photos');
  mkdirSync(photos);
  writeFileSync(join(photos, 'a.txt'), 'picture');
  const paths = { '/photos': `${photos}:ro`, '/one': join(photos, 'a.txt') };
  await untilUp(app('album', { hostPaths: paths }));
  expect(await run('album', 'cat', '/photos/a.txt', '/one')).toBe('picturepicture');
  expect(await run('album', 'touch', '/photos/b')).toContain('Read-only');
  const missing = join(dir, 'nowhere');
  expect(await failuresOf(app('album', { hostPaths: { '/photos': missing } }))).toEqual([
    `h1 has no ${missing}`,
  ]);
  expect(existsSync(missing)).toBe(false);
}, 60_000);

test('applies the configured capabilities, devices and limits', async () => {
  await untilUp(
    app('some', { devices: ['/dev/null:/dev/nothing:rw'], capAdd: ['SYS_ADMIN'], pidsMax: 60 }),
    app('plain', {}),
  );
  const rights = async (service: string): Promise<bigint> => {
    const status = await run(service, 'cat', '/proc/self/status');
    return BigInt(`0x${/CapEff:\s*(\w+)/.exec(status)?.[1]}`);
  };
  const sysAdmin = 1n << 21n;
  expect((await rights('some')) & sysAdmin).toBe(sysAdmin);
  expect((await rights('plain')) & sysAdmin).toBe(0n);
  expect(await run('some', 'ls', '/dev/nothing')).toBe('/dev/nothing');
  expect(await failuresOf(app('some', { devices: ['/dev/trellis-none'] }))).toEqual([
    'h1 has no /dev/trellis-none',
  ]);
  // Only create the privileged container, because the test machine may lack the privileges to start it.
  expect(await failuresOf(app('all', { privileged: true }, { isEnabled: false }))).toEqual([]);
  const { HostConfig: made } = await host.docker.getContainer(`${prefix}-all-0`).inspect();
  expect(made.Privileged).toBe(true);
}, 60_000);

test('serves ports and runs health checks on the host for a container in host network mode', async () => {
  const port = { name: 'http', container: 8123, host: 8123, protocol: 'tcp', expose: 'members' };
  const health = { kind: 'http', port: 'http', path: '/', intervalMs: 200, timeoutMs: 1_000 };
  await untilUp(
    app('hub', { networkMode: 'host', extraHosts: { 'old.test': '10.0.0.7' } }, {
      command: page('hub', 8123),
      ports: [port] as DesiredInstance['ports'],
      health: { ...health, retries: 3, startPeriodMs: 0 } as DesiredInstance['health'],
    } as never),
  );
  const ask = () => host.run('busybox', 'wget', '-qO-', 'http://10.99.0.1:8123/');
  await eventually(async () => (await ask()) === 'hub\n', { withinMs });
  await eventually(async () => (await plugin.fact('hub-0')).health === 'healthy', { withinMs });
  expect(await run('hub', 'cat', '/etc/hosts')).toContain('10.0.0.7\told.test');
}, 60_000);

test('starts a container after the one whose network it shares, and follows that one when it is recreated or restarted', async () => {
  const networks = { 'shop.default': ['vpn'] };
  const vpn = (text: string) => app('vpn', { networks }, { env: { TEXT: text } });
  const client = app('client', { networkMode: 'with:vpn' }, { command: page('client', 80) });
  const peer = app('peer', { networks: { 'shop.default': ['peer'] } });
  const ask = async (): Promise<boolean> =>
    (await run('peer', 'busybox', 'timeout', '2', 'wget', '-qO-', 'http://vpn/')) === 'client';
  const first = vpn('one');
  await untilUp(client, first, peer);
  await eventually(ask, { withinMs });
  const [before, old] = [await plugin.fact('client-0'), await plugin.fact('vpn-0')];
  expect(before.address).toBe(old.address);
  // Restart the container outside of Trellis, as the engine does after a crash. That gives it a new network namespace.
  await host.docker.getContainer(old.containerId).restart({ t: 0 });
  await eventually(
    async () => {
      await plugin.call.reconcile(view(h1, [client, first, peer]));
      return await ask();
    },
    { withinMs, everyMs: 300 },
  );
  expect((await plugin.fact('client-0')).containerId).toBe(before.containerId);
  const second = vpn('two');
  await untilUp(client, second, peer);
  await eventually(
    async () => {
      await plugin.call.reconcile(view(h1, [client, second, peer]));
      return (await plugin.fact('client-0')).containerId !== before.containerId && (await ask());
    },
    { withinMs, everyMs: 300 },
  );
}, 90_000);

test("uses a network's configured subnet and addresses, and rejects a subnet that the host already uses", async () => {
  const settings = (name: string, range: string): ContainerSettings => ({
    networks: { 'shop.n': [name] },
    subnets: { 'shop.n': range },
  });
  const range = '172.30.9.0/24';
  const names = app(
    'names',
    { ...settings('names', range), addresses: { 'shop.n': '172.30.9.53' } },
    { command: page('names', 53) },
  );
  await untilUp(names, app('app', { ...settings('app', range), dns: ['172.30.9.53'] }));
  await eventually(
    async () => (await run('app', 'wget', '-qO-', 'http://172.30.9.53:53/')) === 'names',
    { withinMs },
  );
  expect(await run('app', 'wget', '-qO-', 'http://names:53/')).toBe('names');
  // The test host already uses 10.99.0.0/24.
  expect(await failuresOf(app('app', settings('app', '10.99.0.0/24')))).toEqual([
    'h1 already has a route for 10.99.0.0/24',
  ]);
}, 60_000);

test('starts stopped containers after their unused networks were pruned', async () => {
  const settings = (name: string) => ({
    networks: { 'shop.n': [name] },
    subnets: { 'shop.n': '172.30.8.0/24' },
  });
  const db = app('db', settings('db'), { command: page('db', 80) });
  const web = app('web', { networkMode: 'with:db' });
  const stopped = [db, web].map((one) => ({ ...one, isEnabled: false }));
  await eventually(
    async () => {
      await plugin.call.reconcile(view(h1, stopped));
      return (await host.docker.listContainers({ all: true })).length === 2;
    },
    { withinMs, everyMs: 200 },
  );
  await host.docker.pruneNetworks();
  await untilUp(db, web);
  expect(await run('web', 'wget', '-qO-', 'http://127.0.0.1/')).toBe('db');
}, 60_000);

test('lets an internal container reach only members of its own networks', async () => {
  const networks = (name: string) => ({ networks: { 'shop.back': [name] } });
  const web = app('web', networks('web'), { command: page('web', 80) });
  await untilUp(web, app('db', { ...networks('db'), internal: true }));
  await eventually(async () => (await run('db', 'wget', '-qO-', 'http://web/')) === 'web', {
    withinMs,
  });
  const { address } = await plugin.fact('web-0');
  const outside = (from: string) =>
    run(from, 'busybox', 'timeout', '2', 'wget', '-qO-', `http://${address}/`);
  expect(await outside('web')).toBe('web');
  expect(await outside('db')).not.toBe('web');
}, 60_000);
