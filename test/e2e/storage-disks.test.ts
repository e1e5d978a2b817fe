/**
 * Tests where storage keeps its files on real hosts. Like the hosts that Trellis installs, they have an overlay root
 * and get their data disk as a bind mount.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['data'], ['data']],
    daemonEnv: relaxedTimeouts,
  });
  const command = ['sh', '-c', 'trap exit TERM; exec >>/data/log; while date; do sleep 0.2; done'];
  await makeImage(cluster.bed.host(0), 'demo/writer:1', { command });
}, 300_000);

afterAll(() => cluster?.destroy());

const replicated = 'driver: sync, exclusive: true';

/** Writes a file with a service and its storage, and returns the command that applies it. */
function applyOf(name: string, path: string, settings: string): string {
  const count = settings.includes('exclusive') ? '' : 'count: 1,';
  cluster.bed.host(0).writeFile(
    `/root/${name}.yaml`,
    `apiVersion: trellis/v1
storage: { ${name}: { role: data, path: ${path}, ${settings} } }
services:
  ${name}: { role: data, image: 'demo/writer:1', ${count} follows: ${name}, mounts: { /data: data } }`,
  );
  return `apply -f /root/${name}.yaml --yes`;
}

async function output(command: string): Promise<string> {
  const { stdout, stderr } = await cluster.trellis(0, command.split(' '));
  return stdout + stderr;
}

async function untilShown(command: string, expected: RegExp): Promise<void> {
  const isShown = async (): Promise<boolean> => {
    expect(await output(command)).toMatch(expected);
    return true;
  };
  await eventually(isShown, { withinMs: 60_000, everyMs: 500 });
}

test('services wait for a required data disk with the reason, and start once it is mounted', async () => {
  await cluster.mustApply(0, 'apiVersion: trellis/v1\nroles: { data: {} }', []);
  const all = [
    ['single', 'dataDisk: required'],
    ['copied', `dataDisk: required, ${replicated}`],
  ] as const;
  for (const [name, settings] of all)
    expect(await output(applyOf(name, `/mnt/disk/${name}`, settings))).toContain(
      `storage ${name} requires a data disk, but /mnt/disk/${name} on h2 is on the root file system`,
    );
  expect(await output('plan')).toContain('storage single requires a data disk');
  expect(await output('plan -f /root/copied.yaml')).toContain('copied requires a data disk');
  await untilShown('findings', /single-0 .* has no \S+ on a data disk.*\s+mount a data disk there/);
  await untilShown('findings', /copied is down: .* mount a data disk there/);
  for (const host of cluster.bed.hosts)
    await host.mustExec(
      'mkdir -p /mnt/disk /var/lib/docker/d; mount -B /var/lib/docker/d /mnt/disk',
    );
  for (const [name] of all) await untilShown('ps', new RegExp(`${name}-0 +h\\d +running`));
  expect(await output('plan')).not.toContain('data disk');
}, 240_000);

test('storage that lacks a recommended data disk runs and has a finding', async () => {
  const apply = applyOf('cache', '/srv/cache', 'dataDisk: recommended');
  expect(await output(`${apply} --wait`)).toContain('cache should be on a data disk');
  await untilShown('ps', /cache-0 +h\d +running/);
  await untilShown('findings', /cache should be on a data disk, but \/srv\/cache on h\d is on the/);
  expect(await output('storage ls --json')).toMatch(/"dataDisk": ?"recommended"/);
}, 120_000);

/** Waits until the service appends to the log in this directory. Resolves to the log's first line. */
async function untilWriting(host: number, directory: string): Promise<string> {
  const log = (): Promise<string> =>
    cluster.bed.host(host).mustExec(['cat', `${directory}/data/log`]);
  const before = await log();
  await eventually(async () => (await log()) !== before, { withinMs: 30_000, everyMs: 200 });
  return before.split('\n')[0] ?? '';
}

const hostOf = async (service: string): Promise<number> =>
  Number((await cluster.ps(0, service)).find(({ state }) => state === 'running')?.host.at(1)) - 1;

test('storage that is not exclusive moves once its service is stopped, which resolves the finding', async () => {
  const host = await hostOf('cache');
  const first = await untilWriting(host, '/srv/cache');
  const move = 'storage move cache --to /mnt/disk/cache --yes';
  expect(await output(move)).toContain('`trellis service stop cache --wait`');
  await output('service stop cache --yes --wait');
  expect(await output(move)).toContain('moved the files of cache');
  await output('service start cache --yes --wait');
  expect(await untilWriting(host, '/mnt/disk/cache')).toBe(first);
  await untilShown('findings', /the files from before the move are still kept/);
  expect(await output('findings')).not.toContain('should be on a data disk');
}, 180_000);

test('replicated storage moves while its service runs, and the printed commands work', async () => {
  await output(`${applyOf('shop', '/srv/shop', replicated)} --wait`);
  await untilShown('ps', /shop-0 +h\d +running/);
  const host = await hostOf('shop');
  const first = await untilWriting(host, '/srv/shop');
  const move = 'storage move shop --to /mnt/disk/shop --yes';
  expect(await output(move)).toContain('`trellis storage convert shop --to rsync`');
  expect(await output('storage convert shop --to rsync --yes')).toContain('converted shop');
  const [, undo, discard] = /`trellis (.*)`\n.*`trellis (.*)`/.exec(await output(move)) ?? [];
  expect(await untilWriting(host, '/mnt/disk/shop')).toBe(first);
  expect(await output(`${undo} --yes`)).toContain('from /mnt/disk/shop to /srv/shop');
  expect(await output(`${discard} --yes`)).toContain('deleted quarantined data');
  expect(await output(move)).toContain('moved the files of shop');
  expect(await output('storage convert shop --yes')).toContain('converted shop to snapshots');
  expect(await untilWriting(host, '/mnt/disk/shop')).toBe(first);
  await untilShown('storage ls', /shop +snapshots [^]*? replica +0\.\d s/);
}, 300_000);

test('storage that was removed and created again still has its data after both edits are undone', async () => {
  const apply = `${applyOf('wiki', '/srv/wiki', replicated)} --wait`;
  const edit = async (command: string): Promise<string> =>
    (await cluster.json<{ hash: string }>(0, command.split(' '))).hash;
  await edit(apply);
  const first = await untilWriting(await hostOf('wiki'), '/srv/wiki');
  const edits = [await edit('down wiki --yes'), await edit(apply)];
  for (const hash of edits.toReversed()) await edit(`history undo ${hash} --yes --wait`);
  await untilShown('ps', /wiki-0 +h\d +running/);
  expect(await untilWriting(await hostOf('wiki'), '/srv/wiki')).toBe(first);
  await untilShown('storage ls', /wiki +snapshots [^]*? replica +0\.\d s/);
}, 240_000);
