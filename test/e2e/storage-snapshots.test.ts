/**
 * Tests the storage commands on a Compose project: conversion from rsync, snapshots, rollback, and what is reported
 * after a failover.
 */
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type {
  RollbackAnswer,
  SnapshotsAnswer,
  StorageRow,
} from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const data = '/srv/trellis/notes/volumes/data';
/**
 * The writer keeps its file open, so after a rollback it would keep writing to the previous data unless it is
 * restarted.
 */
const composeFile = (image: string): string => `name: notes
x-trellis: { replication: rsync }
services:
  writer:
    image: ${image}
    command: [sh, -c, 'trap exit TERM; exec >>/data/log; echo ${image} >/data/schema; while :; do date +%s; sleep 0.2; done']
    volumes: ['data:/data']
volumes: { data: }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3 });
  for (const index of [1, 2]) await cluster.login(index);
  for (const tag of [1, 2])
    await makeImage(cluster.bed.host(0), `notes:${tag}`, { files: { '/tag': `${tag}` } });
  await cluster.waitVoters(3);
  await apply('notes:1');
}, 300_000);

afterAll(() => cluster?.destroy());

async function apply(image: string): Promise<void> {
  cluster.bed.host(0).writeFile('/root/compose.yaml', composeFile(image));
  await cluster.json(0, ['apply', '-f', '/root/compose.yaml', '--wait']);
}

const row = async (from = 0): Promise<StorageRow> =>
  (await cluster.ask<StorageRow[]>(from, 'storage/ls'))[0]!;
const read = (index: number, name: string): string =>
  cluster.bed.host(index).readFile(`${data}/${name}`);
const output = async (index: number, command: string): Promise<string> =>
  (await cluster.trellis(index, [command])).stdout;

async function untilReplicated(method: string, from = 0): Promise<void> {
  await eventually(
    async () => {
      const { hosts, epoch, method: found } = await row(from);
      const replicas = hosts.filter(
        (one) => one.state === 'replica' && one.isInSync && one.epoch === epoch,
      );
      expect([found, replicas.length], JSON.stringify(hosts)).toEqual([method, 2]);
      return true;
    },
    { withinMs: 60_000, everyMs: 200 },
  );
}

async function untilWriting(index: number): Promise<void> {
  const before = read(index, 'log').length;
  await eventually(() => read(index, 'log').length > before, {
    withinMs: 30_000,
    what: 'the service writes',
  });
}

/** Opens the storage view of the web UI on h2. */
async function openStorageView(): Promise<Page> {
  const host = cluster.bed.host(1);
  const browser = await browserOn(cluster.bed, host, [host]);
  onTestFinished(() => browser.close());
  const { page } = await openPage(browser);
  // Chromium aborts its requests whenever a network interface of its host gets an address, as after a container's start.
  const logIn = async (): Promise<boolean> => {
    await page.goto((await cluster.json<{ url: string }>(1, ['ui'])).url);
    await page.getByRole('navigation').first().waitFor({ timeout: 5_000 });
    return true;
  };
  await eventually(logIn, { withinMs: 30_000 });
  await page.goto(`https://${host.ip}:8443/ui/storage`);
  return page;
}

it('a running project is converted from rsync without losing a write, and keeps its old files until they are discarded', async () => {
  await untilReplicated('rsync');
  const refused = await cluster.trellis(1, ['storage', 'snapshot', 'notes']);
  expect([refused.code === 0, refused.stderr]).toEqual([
    false,
    expect.stringContaining('storage convert notes'),
  ]);

  await cluster.json(1, ['storage', 'convert', 'notes', '--yes']);
  await untilWriting(0);
  const old = cluster.bed
    .host(0)
    .readFile('/srv/trellis/.notes.trellis/aside-before-convert/volumes/data/log');
  expect([old.length > 0, read(0, 'log').startsWith(old)]).toEqual([true, true]);
  await cluster.json(1, ['storage', 'discard', 'notes', 'aside-before-convert', '--yes']);
  await untilReplicated('snapshots');
  await cluster.waitAsDesired(1);
});

it('a rollback restores a snapshot, restarts the service, and can be undone', async () => {
  const primary = cluster.bed.host(0);
  primary.writeFile(`${data}/note`, 'good');
  await cluster.json(2, ['storage', 'snapshot', 'notes', 'good']);
  primary.writeFile(`${data}/note`, 'bad');
  const { undo } = await cluster.json<RollbackAnswer>(2, [
    'storage',
    'rollback',
    'notes',
    '--to',
    'good',
    '--yes',
  ]);
  expect(read(0, 'note')).toBe('good');
  await untilWriting(0);
  await cluster.json(1, ['storage', 'rollback', 'notes', '--to', undo!, '--yes']);
  expect(read(0, 'note')).toBe('bad');
  await eventually(
    async () => {
      const { snapshots } = await cluster.ask<SnapshotsAnswer>(1, 'storage/snapshots', {
        name: 'notes',
      });
      return snapshots.find(({ label }) => label === 'good')?.hosts.length === 3;
    },
    { withinMs: 30_000, everyMs: 200, what: 'all hosts have the snapshot' },
  );
});

it('the web UI takes a snapshot, rolls back to it and deletes it', async () => {
  const page = await openStorageView();
  const confirm = (name: string) => page.getByRole('dialog').getByRole('button', { name }).click();
  const manual = page.getByRole('row').filter({ hasText: 'manual', hasNotText: 'good' });
  cluster.bed.host(0).writeFile(`${data}/note`, 'before');
  await page.getByRole('button', { name: 'Take snapshot…' }).click();
  await confirm('Take snapshot');
  await manual.waitFor();

  cluster.bed.host(0).writeFile(`${data}/note`, 'after');
  await manual.getByRole('button', { name: 'Roll back…' }).click();
  await confirm('Roll back');
  await page.getByText('Rolled back notes').waitFor({ timeout: 60_000 });
  expect(read(0, 'note')).toBe('before');

  await manual.getByRole('button', { name: 'Delete…' }).click();
  await confirm('Delete snapshot');
  await manual.waitFor({ state: 'detached' });
});

it('the snapshot taken before an update contains nothing that the new image wrote', async () => {
  await apply('notes:2');
  expect(read(0, 'schema')).toBe('notes:2\n');
  const snapshot = '/srv/trellis/.notes.trellis/btrfs/snapshots/*_before-update_*/files';
  expect(await cluster.bed.host(0).mustExec(`cat ${snapshot}/volumes/data/schema`)).toBe(
    'notes:1\n',
  );
});

it('status and findings report when no replica could take over', async () => {
  await untilReplicated('snapshots');
  const standbys = cluster.bed.hosts.slice(1);
  const failing = 'mount --bind /bin/false "$(command -v btrfs)"';
  for (const host of standbys) await host.mustExec(failing);
  for (const command of ['status', 'findings'])
    await eventually(async () => /no host could take over/.test(await output(0, command)), {
      withinMs: 30_000,
      everyMs: 500,
      what: command,
    });
  for (const host of standbys) await host.mustExec('umount -l "$(command -v btrfs)"');
  await untilReplicated('snapshots');
  await cluster.waitAsDesired(0);
});

it('a failover reports the missing writes and their host, which keeps them when it returns', async () => {
  await cluster.bed.host(0).powerCut();
  await eventually(async () => (await row(1)).lostWrites?.host === 'h1', {
    withinMs: 60_000,
    everyMs: 200,
  });
  const { lostWrites, hosts } = await row(1);
  expect(lostWrites).toMatchObject({ dataAt: expect.any(String), missingMs: expect.any(Number) });
  expect(hosts.map(({ state }) => state)).not.toContain('failed');
  expect(await output(1, 'findings')).toMatch(/missing[^]*h1|h1[^]*missing/);
  const isRunning = async (): Promise<boolean> =>
    (await cluster.ps(1)).some(({ host, state }) => host !== 'h1' && state === 'running');
  await eventually(isRunning, { withinMs: 60_000, everyMs: 200 });
  const card = (await openStorageView()).getByRole('region', { name: 'notes' });
  await card.getByText(lostWrites!.text).waitFor();

  await cluster.powerOn(0);
  await untilReplicated('snapshots', 1);
  const quarantined = (await row(1)).hosts.find(({ host }) => host === 'h1')?.asides[0]?.name;
  // If the host wrote nothing after its last snapshot, it has no data to quarantine.
  if (quarantined !== undefined)
    await cluster.json(1, ['storage', 'discard', 'notes', quarantined, '--host', 'h1', '--yes']);
  await eventually(async () => (await row(1)).lostWrites === undefined, {
    withinMs: 30_000,
    everyMs: 200,
  });
});

it('the loop devices of pools are released with their hosts', async () => {
  const source = 'basename $(findmnt -nfo SOURCE /var/lib/trellis-pool/mnt)';
  const devices = await Promise.all(
    cluster.bed.hosts.map(async (host) => (await host.mustExec(source)).trim()),
  );
  // The kernel increments `diskseq` whenever a loop device is attached or detached. Checking whether the device is free
  // would not work, because another test may reuse it immediately.
  const attachment = (device: string): string =>
    readFileSync(`/sys/block/${device}/diskseq`, 'utf8');
  const before = devices.map(attachment);
  await cluster.destroy();
  await eventually(() => devices.every((device, index) => attachment(device) !== before[index]), {
    withinMs: 30_000,
  });
});
