import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { statfs } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { InventoryFact } from '../../../crdt/facts/inventory-fact.ts';
import type { PluginContext } from '../../../plugins/api.ts';
import {
  inventoryPlugin,
  type InventoryConfig,
  type RunningInventory,
} from '../../../plugins/inventory/inventory.ts';
import { scopeOf } from '../../../plugins/inventory/network.ts';
import { inTime } from '../../../plugins/inventory/source.ts';
import { eventually } from '../../await.ts';
import { queryEngine, toolVersions } from '../../../plugins/inventory/tools.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const tree: Record<string, string> = {
  'proc/cpuinfo':
    'processor\t: 0\nmodel name\t: Some CPU\n\nprocessor\t: 1\nmodel name\t: Some CPU\n',
  'proc/meminfo':
    'MemTotal:        1000 kB\nMemFree: 1 kB\nMemAvailable:     400 kB\nSwapTotal: 8 kB\n',
  'proc/loadavg': '0.50 0.25 0.10 1/100 4242\n',
  'proc/self/mounts':
    '/dev/sda1 / ext4 rw 0 0\nproc /proc proc rw 0 0\n/dev/sda1 /again ext4 rw 0 0\nnas:/x /mnt/nas nfs rw 0 0\n' +
    '/dev/sdb1 /srv/big\\040disk xfs rw 0 0\ncgroup /sys/fs/cgroup/memory cgroup rw,memory 0 0\n',
  'proc/self/status': 'Name:\tx\nCapEff:\t0000000000001000\n',
  'proc/sys/kernel/osrelease': '6.1.0-13-amd64\n',
  'proc/sys/kernel/random/boot_id': 'boot-of-the-kernel\n',
  'etc/os-release': 'PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\nID=debian\nVERSION_ID="12"\n',
  'etc/hostname': 'h1\n',
  'etc/machine-id': 'abc123\n',
  'sys/block/sda/size': '2048\n',
  'sys/block/sda/device/model': 'Disk One  \n',
  'sys/block/sda/queue/rotational': '0\n',
  'sys/block/loop0/size': '4096\n',
  'sys/class/net/eth0/address': '52:54:00:12:34:56\n',
  'sys/class/net/eth0/mtu': '1500\n',
  'sys/class/net/eth0/flags': '0x1003\n',
  'sys/class/net/vethab12/mtu': '1500\n',
  'srv/big disk/file': 'x',
};

let root: string;

beforeEach(() => {
  root = mkdtempSync(path.join(os.tmpdir(), 'inventory-'));
  for (const [file, text] of Object.entries(tree)) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), text);
  }
});

afterEach(() => rmSync(root, { recursive: true, force: true }));

function start(settings: Partial<InventoryConfig>): {
  published: InventoryFact[];
  now: { ms: number };
  running: Promise<RunningInventory>;
} {
  const published: InventoryFact[] = [];
  const now = { ms: 0 };
  const log = {
    debug: () => undefined,
    info: () => undefined,
    warn: () => undefined,
    error: () => undefined,
  };
  const context = {
    timers: new Timers(systemClock),
    clock: { monotonicMs: () => now.ms, wallMs: () => 77 },
    log,
    publish: (_topic: string, value: InventoryFact) => published.push(value),
  } as unknown as PluginContext;
  const plugin = inventoryPlugin({
    sysroot: root,
    engineEndpoint: `unix://${root}/none.sock`,
    ...settings,
  });
  return { published, now, running: plugin.start(context) };
}

describe('inventory of a fake root file system', () => {
  test('reads CPUs, memory, disks, kernel, OS, identity and privileges', async () => {
    const { published, running } = start({});
    await running;
    expect(published).toHaveLength(1);
    expect(published[0]).toMatchObject({
      v: 1,
      takenAtWallMs: 77,
      hostname: 'h1',
      cpu: { count: 2, physicalCores: null, model: 'Some CPU' },
      memory: { totalBytes: 1_024_000, availableBytes: 409_600, swapBytes: 8_192 },
      disks: [{ name: 'sda', sizeBytes: 1 << 20, model: 'Disk One', isRotational: false }],
      kernel: { release: '6.1.0-13-amd64', cgroup: 'v1' },
      os: { id: 'debian', version: '12', name: 'Debian GNU/Linux 12 (bookworm)' },
      bootId: 'boot-of-the-kernel',
      machineId: 'abc123',
      engine: { state: 'absent', version: null },
      privileges: { isNetAdmin: true },
      load: [0.5, 0.25, 0.1],
      gaps: [],
    });
  });

  test('lists each local file system once, skips network file systems, and decodes spaces in paths', async () => {
    const { running } = start({ stateDir: '/srv/big disk/state' });
    const fact = await (await running).rescan();
    expect(fact.filesystems.map(({ mount }) => mount)).toEqual(['/', '/srv/big disk']);
    expect(fact.stateDisk?.mount).toBe('/srv/big disk');
  });

  test('lists interfaces with their MAC addresses, and skips container veth interfaces', async () => {
    const fact = await (await start({}).running).rescan();
    expect(fact.interfaces).toEqual([
      { name: 'eth0', mac: '52:54:00:12:34:56', mtu: 1500, isUp: true, addresses: [] },
    ]);
  });

  test('lists the files that could not be read and returns the remaining data', async () => {
    rmSync(path.join(root, 'proc/meminfo'));
    const fact = await (await start({}).running).rescan();
    expect(fact.gaps).toEqual([expect.stringContaining('proc/meminfo: ENOENT')]);
    expect(fact.memory.totalBytes).toBe(0);
    expect(fact.cpu.count).toBe(2);
  });

  test('reads the boot ID from a custom path if one is configured', async () => {
    writeFileSync(path.join(root, 'boot'), 'second-boot\n');
    const fact = await (await start({ bootIdPath: path.join(root, 'boot') }).running).rescan();
    expect(fact.bootId).toBe('second-boot');
  });
});

describe('inventory refresh', () => {
  test.each([
    [1, 1_000],
    [8, 8_000],
  ])('with a scale of %i, rescans on reconcile only after %i ms', async (scale, dueMs) => {
    const { published, now, running } = start({ intervalMs: 1_000, intervalScale: () => scale });
    const inventory = await running;
    const reconcile = (): Promise<unknown> => inventory.reconcile();
    now.ms = dueMs - 1;
    await reconcile();
    expect(published).toHaveLength(1);
    now.ms = dueMs;
    await reconcile();
    expect(published).toHaveLength(2);
  });

  test('picks up changes on rescan, and shares one scan between concurrent calls', async () => {
    const { published, running } = start({});
    const inventory = await running;
    writeFileSync(path.join(root, 'etc/hostname'), 'renamed\n');
    const [a, b] = await Promise.all([inventory.rescan(), inventory.rescan()]);
    expect(a).toBe(b);
    expect(a.hostname).toBe('renamed');
    expect(published).toHaveLength(2);
  });
});

test("reads a complete inventory of the test machine that matches Node's os module", async () => {
  const { running } = start({ sysroot: '/' });
  const fact = await (await running).rescan();
  expect(fact.gaps).toEqual([]);
  expect(fact.cpu.count).toBe(os.cpus().length);
  expect(fact.memory.totalBytes).toBeGreaterThan(0.95 * os.totalmem());
  expect(fact.kernel.release).toBe(os.release());
  const addresses = fact.interfaces.flatMap((one) => one.addresses.map(({ address }) => address));
  expect(addresses).toContain('127.0.0.1');
});

test.each([
  ['127.0.0.1', 'loopback'],
  ['10.1.2.3', 'private'],
  ['172.31.0.1', 'private'],
  ['172.32.0.1', 'public'],
  ['192.168.0.1', 'private'],
  ['100.64.0.1', 'private'],
  ['169.254.9.9', 'link'],
  ['8.8.8.8', 'public'],
  ['::1', 'loopback'],
  ['fe80::1', 'link'],
  ['fd00::1', 'private'],
  ['2001:db8::1', 'public'],
] as const)('classifies %s as %s', (address, scope) => expect(scopeOf(address)).toBe(scope));

describe('container engine detection', () => {
  test('detects an engine as soon as it starts responding, without waiting for the next scan', async () => {
    const { published, running } = start({ engineEndpoint: `unix://${root}/engine.sock` });
    const inventory = await running;
    const reconcile = (): Promise<unknown> => inventory.reconcile();
    await reconcile();
    expect(published).toMatchObject([{ engine: { state: 'absent' } }]);
    const { close } = await serve((_, response) =>
      response.end(JSON.stringify({ Version: '20.10.24', ApiVersion: '1.41' })),
    );
    await reconcile();
    expect(published.at(-1)).toMatchObject({ engine: { state: 'ok', version: '20.10.24' } });
    close();
  });

  async function serve(
    handler: http.RequestListener,
  ): Promise<{ endpoint: string; close: () => void }> {
    const server = http.createServer(handler);
    const socket = path.join(root, 'engine.sock');
    await new Promise<void>((resolve) => server.listen(socket, resolve));
    return { endpoint: `unix://${socket}`, close: () => server.close() };
  }

  test('reports the version of an engine that responds', async () => {
    const { endpoint, close } = await serve((_, response) =>
      response.end(JSON.stringify({ Version: '20.10.24', ApiVersion: '1.41' })),
    );
    expect(await queryEngine(endpoint)).toEqual({
      state: 'ok',
      endpoint,
      version: '20.10.24',
      apiVersion: '1.41',
    });
    close();
  });

  test('reports an engine that sends an invalid response as hung', async () => {
    const { endpoint, close } = await serve((_, response) => response.end('hello'));
    expect(await queryEngine(endpoint)).toMatchObject({ state: 'hung', version: null });
    close();
  });

  test('times out and reports an engine as hung if it accepts connections but never responds', async () => {
    const held: net.Socket[] = [];
    const server = net.createServer((connection) => held.push(connection));
    const socket = path.join(root, 'hung.sock');
    await new Promise<void>((resolve) => server.listen(socket, resolve));
    expect(await queryEngine(`unix://${socket}`)).toMatchObject({ state: 'hung' });
    for (const connection of held) connection.destroy();
    server.close();
  });
});

test("caches a tool's version until its executable changes", async () => {
  const tool = path.join(root, 'curl');
  const write = (version: string): void =>
    writeFileSync(tool, `#!/bin/sh\necho run >> ${root}/runs\necho "curl ${version} (x)"\n`, {
      mode: 0o755,
    });
  write('7.88.1');
  const read = () => toolVersions(root);
  expect((await read())['curl']).toBe('7.88.1');
  expect((await read())['curl']).toBe('7.88.1');
  write('10.2.33.4');
  const second = await read();
  expect(second['curl']).toBe('10.2.33.4');
  expect(second['haproxy']).toBeNull();
});

test('retries the version query of a tool that timed out', async () => {
  const isSlow = path.join(root, 'slow');
  writeFileSync(isSlow, '');
  const script = `#!/bin/sh\n[ ! -e ${isSlow} ] || exec /bin/sleep 60\necho curl 7.88.1\n`;
  writeFileSync(path.join(root, 'curl'), script, { mode: 0o755 });
  const read = () => toolVersions(root, 500);
  expect((await read())['curl']).toBe('unknown');
  rmSync(isSlow);
  await eventually(async () => (await read())['curl'] === '7.88.1', { withinMs: 30_000 });
});

test('times out a check that hangs, but not one that was delayed by a blocked process', async () => {
  const timers = new Timers(systemClock);
  await expect(inTime(timers, new Promise(() => {}), 'disk', 50)).rejects.toThrow(
    'disk: timed out after 50 ms',
  );
  // The check is queued, but does not start until the next event loop tick.
  const answer = new Promise<{ blocks: number }>((resolve) =>
    setImmediate(() => resolve(statfs(root))),
  );
  const asked = inTime(timers, answer, 'disk', 200);
  // Block the whole process for longer than the timeout.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  expect((await asked).blocks).toBeGreaterThan(0);
});
