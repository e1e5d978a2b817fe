import { expect, test } from 'vitest';
import { diskFaults, hostFaults } from '../../../daemon/health/alerts/host-faults.ts';
import type { PluginStatus } from '../../../daemon/health/alerts/host-faults.ts';
import type { DataDisk } from '../../../daemon/health/load/data-disks.ts';
import { engineFlushed } from '../../../plugins/names/host/engine-rules.ts';

type Failure = PluginStatus['failures'][number];

const failure = (plugin: string, changes: Partial<Failure>): Failure => ({
  plugin,
  item: 'x',
  code: 'INTERNAL',
  message: 'broken',
  isTransient: true,
  ...changes,
});
const found = (...failures: Failure[]) => hostFaults({ failures, disabled: new Map() });

test('reports a failure that belongs to no service as a host problem, with a remedy', () => {
  const tool = { tool: 'iptables', how: 'apt-get install iptables' };
  const missing = failure('names', { item: 'rules', code: 'TOOL_MISSING', details: tool });
  expect(found(missing)).toEqual([
    {
      subject: 'rules',
      text: 'iptables is not installed',
      todo: 'install it: apt-get install iptables',
      holdsUp: true,
    },
  ]);
  const reason =
    'site-0 is not reachable at 10.0.0.1:80 because its container was created for a different address';
  const todo = 'run `trellis service restart site`';
  const closed = failure('docker', { item: 'site-0', code: 'CONFLICT', details: { reason, todo } });
  expect(found(closed)).toMatchObject([{ subject: 'site-0', text: reason, todo }]);
});

test('reports that a disabled plugin is retried automatically, and treats only the docker plugin as blocking', () => {
  const disabled = new Map([
    ['names', 'no room'],
    ['docker', 'no room'],
  ]);
  const [names, docker] = hostFaults({ failures: [], disabled });
  expect(names?.text).toBe('plugin names is disabled: no room');
  expect(names?.todo).toMatch(/^Trellis retries at least every 5 minutes; /);
  expect([names?.holdsUp, docker?.holdsUp]).toEqual([undefined, true]);
});

test('does not block commands on a problem that a plugin has already repaired', () => {
  expect(found({ ...engineFlushed, plugin: 'names' })[0]).not.toHaveProperty('holdsUp');
});

test('does not report service failures or missing daemon privileges as host problems', () => {
  expect(
    found(
      failure('docker', { item: 'site-0', code: 'IMAGE_UNAVAILABLE' }),
      failure('names', { item: 'site/http', code: 'PORT_TAKEN' }),
      failure('names', { item: 'rules', code: 'COMMAND_FAILED', isTransient: false }),
    ),
  ).toEqual([]);
});

test('reports, with a remedy, that Docker cannot create networks because its iptables rules are missing', () => {
  const message =
    'the container engine failed to create network a: Failed to Setup IP tables: (iptables failed: iptables --wait -t nat -I DOCKER -i a -j RETURN: iptables: No chain/target/match by that name.)';
  expect(found(failure('docker', { item: 'engine', code: 'ENGINE_REFUSED', message }))).toEqual([
    {
      subject: 'engine',
      text: expect.stringContaining('cannot create networks') as string,
      todo: 'restart the engine: `systemctl restart docker`',
      holdsUp: true,
    },
  ]);
});

test('reports a nearly full disk before operations start to fail', () => {
  expect(diskFaults(300, 256)).toEqual([]);
  expect(diskFaults(255 * 2 ** 20, 256 * 2 ** 20)).toMatchObject([{ subject: 'disk' }]);
});

const disk: DataDisk = {
  paths: ['/srv/shop'],
  writers: ['shop-db'],
  freeBytes: 20 * 2 ** 20,
  totalBytes: 24 * 2 ** 20,
  isReadOnly: false,
  isOutOfFiles: false,
  hasState: false,
};

test('reports an unwritable disk with the service directories that are on it', () => {
  const reported = (changes: Partial<DataDisk>) => diskFaults(300, 256, [{ ...disk, ...changes }]);
  expect(reported({})).toEqual([]);
  expect(reported({ freeBytes: 0 })).toMatchObject([
    {
      subject: 'disk of /srv/shop',
      text: 'the disk containing /srv/shop is full (0 MiB of 24 MiB free): shop-db cannot write to it',
    },
  ]);
  expect(reported({ isReadOnly: true })[0]?.text).toMatch(
    / is read-only: shop-db cannot write to it$/,
  );
  expect(reported({ isOutOfFiles: true })[0]?.text).toMatch(/ is out of inodes: /);
});

test('reports a full disk once when it contains both daemon state and service files', () => {
  const full = { ...disk, hasState: true, freeBytes: 0 };
  const [first, ...others] = diskFaults(0, 256, [full]);
  expect([first?.subject, others]).toEqual(['disk', []]);
  expect(first?.text).toContain('for state, images and /srv/shop; ');
});

test('reports missing Docker iptables rules only while Docker is reachable', () => {
  const rules: Failure = { ...engineFlushed, plugin: 'names' };
  const away = failure('docker', { item: 'engine', code: 'ENGINE_UNREACHABLE' });
  expect(found(rules).map(({ subject }) => subject)).toEqual(['engine-rules']);
  expect(found(rules, away).map(({ subject }) => subject)).toEqual(['engine']);
});

test('advises a restart of an unresponsive engine, because starting a hung one has no effect', () => {
  const away = failure('docker', { item: 'engine', code: 'ENGINE_UNREACHABLE' });
  expect(found(away)[0]?.todo).toContain('systemctl restart docker');
});
