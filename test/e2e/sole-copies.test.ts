/**
 * Tests that no command takes the last copy of a project's data away. The project runs on h1 with a standby on h2, and
 * h3 only votes. The tests share the cluster and run in order.
 */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const patiently = { withinMs: 90_000, everyMs: 250 };
const long = { timeout: 240_000 };
const path = '/srv/trellis/shop';
const data = `${path}/volumes/data`;
/** While the file `hold` exists, the service does not finish stopping. */
const composeFile = `name: shop
x-trellis: { replication: rsync }
services:
  db:
    image: db:1
    command: [sh, -c, 'exec >>/data/log; trap "echo stopping; while [ -e /data/hold ]; do sleep 0.1; done; exit" TERM; echo started; while :; do sleep 0.1; done']
    stop_grace_period: 20s
    volumes: ['data:/data']
volumes: { data: }
`;

let cluster: TestCluster;
const host = (index: number) => cluster.bed.host(index);
const apply = () => cluster.json(0, ['apply', '-f', '/root/shop.yaml', '--role', 'main', '--wait']);

beforeAll(async () => {
  const roles = [['main'], ['main'], ['witness']];
  cluster = await TestCluster.create({ hosts: 3, roles, daemonEnv: relaxedTimeouts });
  await cluster.waitVoters(3);
  await makeImage(host(0), 'db:1', {});
  host(0).writeFile('/root/shop.yaml', composeFile);
  await apply();
  await host(0).mustExec(`echo 1 >${data}/order`);
  await untilReplicated(1);
}, 300_000);

afterAll(() => cluster?.destroy());

async function untilReplicated(standby: number): Promise<void> {
  await eventually(async () => {
    const [row] = await cluster.ask<StorageRow[]>(2, 'storage/ls');
    const copy = await host(standby).exec('cat /srv/trellis/.shop.trellis/copy/volumes/data/order');
    return (
      copy.stdout === '1\n' && row?.hosts.filter((one) => one.isAlive && one.isInSync).length === 2
    );
  }, patiently);
}

function untilLogEnds(index: number, end: string): Promise<boolean> {
  return eventually(
    async () => (await host(index).exec(`cat ${data}/log`)).stdout.endsWith(end),
    patiently,
  );
}

async function refusal(index: number, ...args: readonly string[]): Promise<string> {
  const { code, stdout } = await cluster.trellis(index, [...args, '--yes', '--json']);
  expect({ code, stdout }).toMatchObject({ code: 3, stdout: expect.stringContaining('SOLE_COPY') });
  return stdout;
}

test(
  'a host whose standby dies during `leave` stays a member and runs its service again',
  long,
  async () => {
    await host(0).mustExec(`touch ${data}/hold`);
    const leaving = refusal(0, 'leave');
    await untilLogEnds(0, 'stopping\n');
    await host(1).powerCut();
    await host(0).mustExec(`rm ${data}/hold`);
    expect(await leaving).toContain('storage shop');
    await untilLogEnds(0, 'started\n');
    expect(await refusal(0, 'leave')).toContain('no other online host has a replica');
    await cluster.powerOn(1);
    await cluster.waitReady(3);
    await untilReplicated(1);
  },
);

test(
  'after `down`, `apply` waits for the replica if the files of the primary are gone',
  long,
  async () => {
    await cluster.json(0, ['down', 'shop', '--yes']);
    await host(0).mustExec(`find ${path} -mindepth 1 -delete`);
    await expect(apply()).rejects.toThrow('`trellis lease force-active shop --host h2`');
    expect(host(0).exists(`${data}/log`)).toBe(false);
    await cluster.json(0, [
      'lease',
      'force-active',
      'shop',
      '--host',
      'h2',
      '--yes',
      '--confirm',
      'shop',
    ]);
    await untilLogEnds(1, 'started\n');
    expect(host(1).readFile(`${data}/order`)).toBe('1\n');
    await untilReplicated(0);
    await cluster.json(0, ['lease', 'switch', 'shop', '--to', 'h1', '--yes']);
    await untilReplicated(1);
  },
);

test('the data that `down` kept stops `host remove --drain` and uninstalling', long, async () => {
  await cluster.json(0, ['down', 'shop', '--yes']);
  await cluster.json(1, ['leave', '--yes']);
  await cluster.login(2);
  expect(await refusal(2, 'host', 'remove', 'h1', '--drain')).toContain(
    `the files kept in ${path}`,
  );
  const { code, stderr } = await host(0).exec(
    `sh ${repoDir}/bootstrap/install.sh uninstall </dev/null`,
  );
  expect({ code, stderr }).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('h1 has the only copy of'),
  });
  expect(await cluster.json(0, ['info'])).toMatchObject({ isMember: true });
});

test('that data also stops a purge of the Debian package', long, async () => {
  const source = (name: string): string => readFileSync(`${repoDir}/bootstrap/${name}`, 'utf8');
  const installer = source('install/install-common.sh') + source('install/install-service.sh');
  host(0).writeFile(
    '/root/postrm',
    source('release/debian/postrm.sh').replace('@INSTALLER@', () => installer),
  );
  await host(0).mustExec(`sh ${repoDir}/bootstrap/release/debian/prerm.sh remove`);
  const { code, stderr } = await host(0).exec('sh /root/postrm purge');
  expect({ code, stderr }).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`the files kept in ${path}`),
  });
  expect(host(0).exists('/var/lib/trellis/cluster.json')).toBe(true);
});

test('`--force` names the data, and records its loss', long, async () => {
  const remove = ['host', 'remove', 'h1', '--drain', '--force', '--yes'];
  const named = `the files kept in ${path}`;
  expect(JSON.stringify(await cluster.json(2, remove))).toContain(named);
  expect((await cluster.trellis(2, ['findings', '--json'])).stdout).toMatch(
    /lost-writes.*the files kept in/s,
  );
  expect((await cluster.trellis(2, ['audit', '--json'])).stdout).toContain(named);
  expect(host(0).readFile(`${data}/order`)).toBe('1\n');
});
