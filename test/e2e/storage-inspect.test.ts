/** Tests the verification of replicas, a move from a full disk, and the inspection of lost writes on real hosts. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type {
  QuarantinedRow,
  StorageRow,
  VerifyAnswer,
} from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { changeByteInPool } from '../testbed/corrupt.ts';
import { makeImage } from '../testbed/image.ts';

const data = '/srv/trellis/shop/volumes/data';
const patiently = { withinMs: 60_000, everyMs: 200 };
const composeFile = `name: shop
services:
  db:
    image: shop:1
    command: [sh, -c, 'trap exit TERM; httpd -p 80 -h /data; while :; do date >>/data/ticks; sleep 0.2; done']
    ports: ['8080:80']
    volumes: ['data:/data', '/mnt/photos:/photos']
  app:
    image: shop:1
    command: [sh, -c, 'trap exit TERM; while :; do sleep 0.2; done']
    depends_on: [db]
volumes: { data: }
x-trellis: { paths: { /mnt/photos: local } }
`;
/** Puts the daemon's state, the storage and its pool on one small disk, as on a host with only a root disk. */
const useSmallDisk = `truncate -s 1500M /srv/disk.img && mkfs.ext4 -q -m 0 /srv/disk.img &&
  mkdir -p /srv/trellis && mount -o loop /srv/disk.img /srv/trellis &&
  cp -a /var/lib/trellis /srv/trellis/.state && mount --bind /srv/trellis/.state /var/lib/trellis`;
const fillDisk = `cd /srv/trellis; : >.filler; for step in 64M 1M 4K; do
  while fallocate -o $(stat -c %s .filler) -l $step .filler; do :; done; sync -f .
done; ! head -c 8K /dev/zero >.more`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3 });
  await cluster.waitVoters(3);
  await cluster.signalDaemon(0, 'TERM');
  await cluster.signalGuard(0, 'KILL');
  await host(0).mustExec(useSmallDisk);
  await cluster.startDaemon(0);
  await cluster.waitReady(3);
  for (const index of [0, 1, 2]) await cluster.login(index);
  await makeImage(host(0), 'shop:1', {});
  host(0).writeFile('/root/compose.yaml', composeFile);
  await cluster.json(0, ['apply', '-f', '/root/compose.yaml', '--wait']);
  await host(0).mustExec(`(echo first-row-of-the-table; seq 100000) >${data}/table`);
  await untilReplicated();
}, 300_000);

afterAll(() => cluster?.destroy());

const host = (index: number) => cluster.bed.host(index);
const shop = async (from = 2): Promise<StorageRow | undefined> =>
  (await cluster.ask<StorageRow[]>(from, 'storage/ls')).find(({ name }) => name === 'shop');
const run = (index: number, command: string) => cluster.trellis(index, command.split(' '));

async function output(index: number, command: string): Promise<string> {
  const { code, stdout, stderr } = await run(index, command);
  expect.soft(code, `${command}: ${stdout}${stderr}`).toBe(0);
  return stdout;
}

/** Waits until both standbys have a version that the primary made after this call. */
async function untilReplicated(): Promise<void> {
  const primary = await eventually(async () => {
    const { hosts = [], epoch } = (await shop()) ?? {};
    return hosts.find((one) => one.state === 'active' && one.epoch === epoch) ?? false;
  }, patiently);
  await eventually(async () => {
    const { hosts = [] } = (await shop()) ?? {};
    const current = hosts.filter(
      ({ state, isInSync, epoch, version }) =>
        state === 'replica' && isInSync && epoch === primary.epoch && version > primary.version + 2,
    );
    expect(current, JSON.stringify(hosts)).toHaveLength(2);
    return true;
  }, patiently);
}

it('one byte that changes in the pool of a standby is found and repaired while the service writes', async () => {
  expect(await output(2, 'storage verify')).toMatch(/h2 is identical[^]*h3 is identical/);
  await host(1).mustExec(changeByteInPool('/var/lib/trellis-pool', 'first-row-of-the-table'));

  const found = await run(2, 'storage verify shop --json');
  const [h2, h3] = (found.data as VerifyAnswer).replicas;
  expect([found.code, h2?.result, h3?.result]).toEqual([1, 'repaired', 'identical']);
  expect(h2?.difference?.files).toEqual(['volumes/data/table']);
  expect(found.stderr).toContain('shop on h2: ');
  const aside = h2!.difference!.aside;
  await expect
    .poll(async () => (await run(0, 'findings')).stdout, { timeout: patiently.withinMs })
    .toContain(`storage discard shop ${aside} --host h2`);
  expect(await output(0, `storage cat shop ${aside} volumes/data/table`)).toMatch(/^Xirst-row/);
  await output(0, `storage discard shop ${aside} --host h2 --yes`);
}, 180_000);

it('a primary whose disk is full hands its storage over with every write', async () => {
  // The disk probe may or may not fail, so keep the storage from moving until the last write is made.
  for (const name of ['h2', 'h3']) await output(2, `host set ${name} --frozen on`);
  await host(0).mustExec(fillDisk);
  await untilReplicated();
  await host(0).mustExec(`echo last >${data}/note`);
  await output(2, 'host set h2 --frozen off');
  await eventually(async () => {
    await run(2, 'lease switch shop --to h2 --yes');
    return (await shop())?.active === 'h2';
  }, patiently);
  await eventually(() => host(1).mustExec(`grep -x last ${data}/note`), patiently);
  await host(0).mustExec('rm /srv/trellis/.filler');
  await output(2, 'host set h3 --frozen off');
  await untilReplicated();
}, 180_000);

it('writes that a failover lost can be listed, read and served by a scratch project', async () => {
  await output(2, 'lease switch shop --to h3 --yes');
  // The command returns when h3 has the lease, which is before it mounts the storage.
  await eventually(() => host(2).mustExec(`echo last >${data}/note`), patiently);
  await untilReplicated();
  await cluster.signalDaemon(2, 'STOP');
  await host(2).mustExec(
    `echo lost >${data}/order; echo private >/root/private; ln -s /root ${data}/home; sync -f ${data}`,
  );
  await host(2).powerCut();
  await eventually(async () => (await shop(0))?.lostWrites?.host === 'h3', patiently);
  await cluster.powerOn(2);
  const { name, path } = await eventually(async () => {
    const rows = await cluster.ask<QuarantinedRow[]>(0, 'storage/quarantined');
    return rows.find((row) => row.host === 'h3') ?? false;
  }, patiently);
  const which = `shop ${name} --host h3`;
  const checksum = (): Promise<string> => host(2).mustExec(`tar -cC ${path}/ . | sha256sum`);
  const before = await checksum();
  expect(await output(0, 'storage quarantined')).toMatch(
    /h3.*\.shop\.trellis\/aside-.*not replicated/,
  );
  const findings = (await run(0, 'findings')).stdout;
  for (const command of ['files', 'clone'])
    expect(findings).toContain(`storage ${command} ${which}`);

  expect(await output(0, `storage files ${which} volumes/data`)).toMatch(/home -> \/root[^]*order/);
  expect(await output(0, `storage cat ${which} volumes/data/order`)).toBe('lost\n');
  const outside = await run(0, `storage cat ${which} volumes/data/home/private`);
  expect([outside.code, outside.stdout]).toEqual([3, '']);
  await output(1, `storage cp ${which} volumes/data /root/recovered`);
  expect(await host(1).mustExec('sha256sum </root/recovered/table')).toBe(
    await host(2).mustExec(`sha256sum <${path}/volumes/data/table`),
  );

  const [, quarantined, , holder] = which.split(' ');
  await output(0, `project fork shop --quarantined ${quarantined} --on ${holder}`);
  expect(await output(0, 'exec shop-fork-app -- wget -qO- http://db/order')).toBe('lost\n');
  await output(0, 'project fork shop --rm shop-fork');

  await output(0, `storage clone ${which} --yes`);
  const inScratch = (command: string) => run(0, `exec shop-scratch-app -- ${command}`);
  await expect
    .poll(async () => (await inScratch('wget -qO- http://db/order')).stdout, { timeout: 60_000 })
    .toBe('lost\n');
  const live = `http://${host(Number((await shop(0))?.active?.slice(1)) - 1).ip}:8080/note`;
  expect(await output(0, `exec shop-app -- wget -qO- ${live}`)).toBe('last\n');
  expect((await inScratch(`timeout 3 wget -qO- ${live}`)).stdout).toBe('');
  await output(0, 'exec shop-scratch-db -- rm /data/order /data/note');
  expect(await output(0, 'exec shop-scratch-db -- ls /')).not.toContain('photos');
  expect(await output(0, 'exec shop-db -- cat /data/note')).toBe('last\n');
  expect(await checksum()).toBe(before);
  await output(0, 'down shop-scratch --yes');
}, 240_000);

it('the web UI verifies replicas and downloads a quarantined file', async () => {
  await untilReplicated();
  // Chromium aborts its requests when a network interface changes, as those of a host with containers do.
  const laptop = await cluster.bed.grow({ engine: false });
  const browser = await browserOn(cluster.bed, laptop, [host(1)]);
  onTestFinished(() => browser.close());
  const { page } = await openPage(browser);
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const logIn = async (): Promise<boolean> => {
    await page.goto((await cluster.json<{ url: string }>(1, ['ui'])).url);
    await page.getByRole('navigation').first().waitFor({ timeout: 5_000 });
    return true;
  };
  await eventually(logIn, { withinMs: 30_000 });
  await page.goto(`https://${host(1).ip}:8443/ui/storage`);
  await click('Verify…');
  await click('Verify');
  await page.getByText('shop on h3 is identical to the primary').waitFor();

  const lost = page.getByRole('row').filter({ hasText: 'not replicated' });
  await lost.getByRole('button', { name: 'Files…' }).click();
  for (const name of ['Open volumes', 'Open data']) await click(name);
  const [download] = await Promise.all([page.waitForEvent('download'), click('Download order')]);
  expect(readFileSync(await download.path(), 'utf8')).toBe('lost\n');
}, 120_000);
