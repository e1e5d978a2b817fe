/** Tests that backups continue after a failover, and pause after a start with empty data or under an old name. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Finding } from '../../daemon/answers/finding.ts';
import type { BackupList, BackupResult } from '../../plugins/backups/answers.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const soon = { withinMs: 90_000, everyMs: 500 };
const options = { timeout: 300_000 };
const data = '/srv/trellis/shop/volumes/data';
const project = `x-trellis: { backup: { repository: offsite, schedule: '0 0 29 2 *', keep: { last: 1 } } }
services:
  writer:
    image: 'notes:1'
    command: [sh, -c, 'trap exit TERM; while :; do date >>/data/log; sleep 0.2; done']
    volumes: ['data:/data']
volumes: { data: }
`;

let targets: BackupTargets;
let cluster: TestCluster;

/** All commands run on h3, which never fails. */
const run = <T>(line: string): Promise<T> => cluster.json<T>(2, line.split(' '));
const backUp = (): Promise<BackupResult> => run('backup run shop');
const ids = async (): Promise<string[]> =>
  (await run<BackupList>('backup ls shop')).backups.map(({ id }) => id);

async function deploy(): Promise<void> {
  cluster.bed.host(2).writeFile('/root/shop/compose.yaml', project);
  await run('apply -f /root/shop/compose.yaml --wait');
}

async function storage(): Promise<StorageRow | undefined> {
  return (await cluster.ask<StorageRow[]>(2, 'storage/ls')).find(({ name }) => name === 'shop');
}

async function pauseFinding(): Promise<Finding | undefined> {
  const all = await cluster.ask<Finding[]>(2, 'cluster/findings');
  return all.find(({ id }) => id.startsWith('backup-paused'));
}

async function expectPaused(reason: string): Promise<void> {
  const before = await ids();
  await eventually(async () => {
    const { code, stderr } = await cluster.trellis(2, ['backup', 'run', 'shop']);
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(reason)]);
    return true;
  }, soon);
  expect(await eventually(pauseFinding, soon)).toMatchObject({
    text: expect.stringContaining(reason),
    todo: expect.stringContaining('trellis backup resume shop'),
  });
  expect(await ids()).toEqual(before);
}

beforeAll(async () => {
  targets = await BackupTargets.start();
  cluster = await TestCluster.create({ hosts: 3, roles: [['main'], ['main'], []] });
  await targets.connect(cluster.bed);
  await cluster.waitVoters(3);
  await cluster.login(2);
  const host = cluster.bed.host(2);
  await makeImage(host, 'notes:1', {});
  host.writeFile('/root/key', targets.sftp.privateKey);
  await host.mustExec(
    `set -e; echo long-password | trellis secret put password; trellis secret put key /root/key
    trellis repository add offsite ${targets.sftp.url}/all --password-secret password --credentials-secret key`,
    { timeoutMs: 240_000 },
  );
}, 600_000);

afterAll(() => Promise.all([cluster?.destroy(), targets?.destroy()]));

test("a new project with an old name never expires the old one's backups", options, async () => {
  await deploy();
  const first = await eventually(backUp, soon);
  await run('down shop --yes');
  await deploy();
  await expectPaused('belong to an earlier storage');
  await run('backup resume shop --yes');
  await eventually(backUp, soon);
  const { id, expired } = await backUp();
  expect([expired, await ids()]).toEqual([1, [id, first.id]]);
});

test('backups survive a failover, and an empty start does not replace them', options, async () => {
  const { active } = await eventually(async () => {
    const row = await storage();
    return row?.hosts.filter(({ isInSync, epoch }) => isInSync && epoch > 0).length === 2 && row;
  }, soon);
  const [first, second] = active === 'h1' ? [0, 1] : [1, 0];
  cluster.bed.host(first).writeFile(`${data}/note`, 'kept');
  const before = await backUp();
  await cluster.bed.host(first).powerCut();
  await eventually(async () => (await storage())?.active === `h${second + 1}`, soon);
  const after = await eventually(backUp, soon);
  expect(after.data!.epoch).toBeGreaterThan(before.data!.epoch);

  await cluster.bed.host(second).powerCut();
  await cluster.powerOn(first);
  await run('role add main --host h3');
  await eventually(
    () => run('lease force-active shop --host h3 --empty --yes --confirm shop'),
    soon,
  );
  await expectPaused('it was started with empty data');

  expect(await run('backup restore shop --yes')).toMatchObject({ backup: { id: after.id } });
  expect(cluster.bed.host(2).readFile(`${data}/note`)).toBe('kept');
  await eventually(async () => (await pauseFinding()) === undefined, soon);
  expect(await eventually(backUp, soon)).toMatchObject({ expired: 1 });
});
