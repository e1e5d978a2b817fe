/** Tests scheduled backups, retention, checks and their failures with real restic, a real S3 server and a real sshd. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { Finding } from '../../daemon/answers/finding.ts';
import type { BackupList, BackupResult, RepositoryRow } from '../../plugins/backups/answers.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { containsValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';

const soon = { withinMs: 60_000, everyMs: 300 };
const options = { timeout: 240_000 };
const password = `a$b 'c" ${randomBytes(12).toString('hex')}`;
const data = '/srv/trellis/shop/volumes/data';
const never = "schedule: '0 0 29 2 *'";
/** At any one moment, `a` has as many lines as `z`, or one more. Only flushed writes keep their order. */
const writer = `[sh, -c, 'trap exit TERM; while :; do echo x >>/data/a; sync /data/a; echo x >>/data/z; sync /data/z; sleep 0.1; done']`;

let targets: BackupTargets;
let cluster: TestCluster;

/** h1 is the primary and the only vault host, h2 is the standby, and h3 has no storage. */
const host = (index: number): LocalHost => cluster.bed.host(index);
const backUp = (): Promise<BackupResult> => cluster.json(2, ['backup', 'run', 'shop']);
const addData = (size: string): Promise<string> =>
  host(0).mustExec(`head -c ${size} /dev/urandom >${data}/m && sha256sum <${data}/m`);

async function put(name: string, value: string): Promise<void> {
  host(0).writeFile('/root/value', value);
  await cluster.json(0, ['secret', 'put', name, '/root/value', '--wait']);
}

async function deploy(backup: string): Promise<void> {
  const file = `x-trellis: { backup: { ${backup} } }
services: { writer: { image: 'notes:1', command: ${writer}, volumes: ['data:/data'] } }
volumes: { data: }\n`;
  host(0).writeFile('/root/shop/compose.yaml', file);
  await cluster.json(0, ['apply', '-f', '/root/shop/compose.yaml', '--wait']);
}

/** Waits until the standby has everything that was written before the call. */
async function untilReplicated(): Promise<void> {
  const { snapshot } = await eventually(
    () => cluster.json<{ snapshot: { id: string } }>(0, ['storage', 'snapshot', 'shop']),
    soon,
  );
  await eventually(async () => {
    const { snapshots } = await cluster.ask<{ snapshots: { id: string; hosts: string[] }[] }>(
      0,
      'storage/snapshots',
      { name: 'shop' },
    );
    const [row] = await cluster.ask<StorageRow[]>(2, 'storage/ls');
    const isInSync = row?.hosts.some((one) => one.state === 'replica' && one.isInSync);
    return isInSync && snapshots.find(({ id }) => id === snapshot.id)?.hosts.includes('h2');
  }, soon);
}

/** Runs plain restic on the backup server. */
function restic(url: string, command: string): Promise<string> {
  const variables = targets.s3.credentials.replaceAll('\n', ' ');
  return targets.host.mustExec(
    `${variables} restic --no-cache -p /root/password -r ${url} ${command}`,
  );
}

async function ids(repository: string): Promise<string[]> {
  const list = await cluster.json<BackupList>(2, ['backup', 'ls', '--repository', repository]);
  return list.backups.flatMap(({ id, isOwn, storage }) => (isOwn && storage === 'shop' ? id : []));
}

async function findings(): Promise<Finding[]> {
  const all = await cluster.ask<Finding[]>(2, 'cluster/findings');
  return all.filter(({ id }) => /(backup|check)-failed/.test(id));
}

async function expectFinding(...parts: readonly string[]): Promise<void> {
  await eventually(async () => {
    const text = (await findings()).map((one) => `${one.text}; ${one.todo}`).join('\n');
    for (const part of parts) expect(text).toContain(part);
    return true;
  }, soon);
}

async function expectFailure(words: string, message: string): Promise<void> {
  const { code, stdout, stderr } = await cluster.trellis(2, words.split(' '));
  expect([code === 0, stdout, stderr]).toEqual([false, '', expect.stringContaining(message)]);
}

async function expectRecovery(): Promise<BackupResult> {
  // An automatic retry may be running.
  const made = await eventually(backUp, { withinMs: 120_000, everyMs: 500 });
  await eventually(async () => (await findings()).length === 0, soon);
  return made;
}

/** Serves the bucket on a second port, because rclone without a directory cache stalls after a dozen restic runs. */
async function serveWithCache(): Promise<void> {
  const rclone = (await targets.host.mustExec('readlink /proc/$(pgrep -x rclone)/exe')).trim();
  const key = targets.s3.credentials.match(/(?<==).*/g)!.join();
  await targets.host.spawn([rclone, 'serve', 's3', '--addr=:9001', `--auth-key=${key}`, '/srv/s3']);
  await eventually(async () => (await targets.host.mustExec('ss -Hltn')).includes(':9001 '), soon);
}

beforeAll(async () => {
  targets = await BackupTargets.start();
  await serveWithCache();
  cluster = await TestCluster.create({ hosts: 3, roles: [['main'], ['main'], []] });
  await targets.connect(cluster.bed);
  for (const name of ['h2', 'h3'])
    await cluster.json(0, ['host', 'set', name, 'voter=never', '--wait']);
  await cluster.login(2);
  await makeImage(host(0), 'notes:1', {});
  targets.host.writeFile('/root/password', password);
  await put('password', password);
  await put('s3', targets.s3.credentials);
  await put('key', targets.sftp.privateKey);
}, 600_000);

afterAll(() => Promise.all([cluster?.destroy(), targets?.destroy()]));

describe('a repository on S3', () => {
  const directory = '/srv/s3/backups/shop';
  const url = (): string => `${targets.s3.url.replace(':9000', ':9001')}/shop`;
  const add = (credentials: string): string =>
    `repository add offsite ${url()} --password-secret password --credentials-secret ${credentials}`;

  test('is added only if its credentials work', options, async () => {
    await put('wrong', 'AWS_ACCESS_KEY_ID=testbed\nAWS_SECRET_ACCESS_KEY=not-the-key');
    await expectFailure(add('wrong'), 'repository offsite rejected the credentials');
    expect(await cluster.json(2, ['repository', 'ls'])).toEqual([]);
    const { stdout } = await cluster.trellis(2, add('s3').split(' '));
    expect(stdout).toContain('created the repository from h1');
  });

  test(
    'gets backups of one moment from the standby, which plain restic restores',
    options,
    async () => {
      await deploy(`repository: offsite, ${never}`);
      const containers = await cluster.containers(0);
      const hash = await addData('40M');
      await untilReplicated();
      await backUp();
      await deploy(`repository: offsite, ${never}, keep: { last: 2 }`);
      expect(await cluster.containers(0)).toEqual(containers);
      expect([0, 1].map((i) => cluster.log(i).includes('backup.task-done'))).toEqual([false, true]);

      await restic(url(), 'restore latest --tag storage=shop --target /root/out');
      const restored = (command: string) =>
        targets.host.mustExec(`cd /root/out/volumes/data; ${command}`);
      expect(await restored('sha256sum <m')).toBe(hash);
      const [a, z] = [Number(await restored('wc -l <a')), Number(await restored('wc -l <z'))];
      expect([z > 0, a - z]).toEqual([true, expect.toBeOneOf([0, 1])]);
      expect(Number(await host(0).mustExec(`wc -l <${data}/z`))).toBeGreaterThan(a);
    },
  );

  test('keeps the newest backups, and all of other clusters and storage', options, async () => {
    const own = (await cluster.json<BackupList>(2, ['backup', 'ls'])).backups[0]!;
    for (const tags of ['storage=shop,cluster=0123abcd', `storage=gone,cluster=${own.cluster}`])
      await restic(
        url(),
        `backup --time '2020-01-01 00:00:00' --tag trellis,env=${own.env},${tags} /root/password`,
      );
    const [first, second] = [await expectRecovery(), await backUp()];
    expect(second).toMatchObject({ host: 'h2', source: 'replica', expired: 1, warnings: [] });
    expect(second.data!.version).toBeGreaterThan(first.data!.version);
    expect(second.addedBytes).toBeLessThan(1 << 20);
    expect(await ids('offsite')).toEqual([second.id, first.id]);
    const { stdout } = await cluster.trellis(2, ['backup', 'ls']);
    expect(stdout).toMatch(/shop +2020-01-01 .* cluster 0123abcd/);
    expect(stdout).toMatch(/gone +2020-01-01 .* this cluster/);
    const [snapshot] = JSON.parse(await restic(url(), `snapshots --json ${second.id}`));
    expect(snapshot.parent).toMatch(new RegExp(`^${first.id}`));
  });

  test('has its secrets only on the hosts that need them, and in no log', options, async () => {
    const search = (i: number) => host(i).exec(['grep', '-rlF', password, '/run/trellis']);
    expect([(await search(1)).code, (await search(2)).code]).toEqual([0, 1]);
    for (const i of [0, 1, 2]) expect(containsValue(cluster.log(i), password)).toBe(false);
  });

  test('reports a wrong password, and recovers with the right one', options, async () => {
    const before = await ids('offsite');
    host(0).writeFile('/root/value', 'not-the-password');
    const change = ['secret', 'put', 'password', '/root/value', '--wait'];
    expect((await cluster.trellis(0, change)).stderr).toContain('secret put password --add-key');
    await cluster.json(0, [...change, '--force']);
    await expectFailure(
      'backup run shop',
      'the password is wrong; set the right one with `trellis secret put password`',
    );
    await expectFinding(
      'the backup of shop failed on h2 (last good backup: less than an hour ago)',
      'password is wrong',
    );
    await cluster.json(0, ['secret', 'rollback', 'password', '--wait']);
    expect(await ids('offsite')).toEqual(before);
    await expectRecovery();
  });

  test('gets a new password with `secret put --add-key`', options, async () => {
    host(0).writeFile('/root/value', 'the-next-password');
    await cluster.json(0, ['secret', 'put', 'password', '/root/value', '--add-key', '--wait']);
    await expectRecovery();
    expect(JSON.parse(await restic(url(), 'key list --json'))).toHaveLength(2);
    await cluster.json(0, ['secret', 'rollback', 'password', '--wait']);
  });

  test.each(['restic', 'daemon'])(
    'keeps earlier backups if the %s is killed halfway, and removes the stale lock',
    options,
    async (victim) => {
      const before = await ids('offsite');
      await addData('30M');
      await untilReplicated();
      await host(1).mustExec('tc qdisc add dev eth0 root tbf rate 4mbit burst 64k latency 50ms');
      const cli = await host(2).spawn('trellis backup run shop');
      await eventually(async () => {
        const sent = /Sent (\d+)/.exec(await host(1).mustExec('tc -s qdisc show dev eth0'))![1];
        return Number(sent) > 3 << 20 && /read .* of 3\d/.test(cli.log());
      }, soon);
      const pid = (await host(1).mustExec('pgrep -x restic')).trim();
      await host(1).mustExec(
        `kill -KILL ${victim === 'daemon' ? `$(ps -o ppid= -p ${pid})` : pid}`,
      );
      if (victim === 'daemon') await cluster.daemon(1).exited;
      await eventually(
        () =>
          host(1)
            .exec(`test -e /proc/${pid}`)
            .then(({ code }) => code === 1),
        soon,
      );
      await host(1).mustExec('tc qdisc del dev eth0 root');
      if (victim === 'daemon') await cluster.startDaemon(1);
      expect(await cli.exited).not.toBe(0);
      await expectFinding(
        victim === 'daemon' ? 'it was interrupted' : 'restic was killed by SIGKILL',
      );
      expect(await ids('offsite')).toEqual(before);
      expect(await targets.host.mustExec(`ls ${directory}/locks`)).not.toBe('');
      await untilReplicated();
      expect(await expectRecovery()).toMatchObject({ host: 'h2', expired: 1, warnings: [] });
      await restic(url(), 'check --read-data');
    },
  );

  test('is checked, and damage is a finding', options, async () => {
    const { stdout } = await cluster.trellis(2, ['backup', 'check', 'offsite']);
    expect(stdout).toContain('repository offsite has no errors');
    const pack = (await targets.host.mustExec(`ls -S ${directory}/data/*/* | head -n 1`)).trim();
    await targets.host.mustExec(`dd if=/dev/zero of=${pack} bs=4k seek=9 count=1 conv=notrunc`);
    await expectFailure('backup check offsite --read-data', 'repository offsite is damaged');
    await expectFinding('the check of repository offsite failed', 'last good check');
  });
});

describe('a repository on SFTP', () => {
  const directory = '/srv/sftp/small/repo';
  const add = (hostKey: string) =>
    cluster.trellis(2, [
      ...`repository add small ${targets.sftp.url}/small/repo --password-secret password`.split(
        ' ',
      ),
      '--credentials-secret=key',
      `--host-key=${hostKey}`,
    ]);

  test('is added only if the server has the pinned host key', options, async () => {
    await targets.host.mustExec(
      'mkdir /srv/sftp/small && mount -t tmpfs -o size=10m,uid=restic tmpfs /srv/sftp/small',
    );
    expect((await add(targets.host.readFile('/etc/sftp/client.pub'))).stderr).toContain(
      'unexpected SSH host key',
    );
    expect((await add(targets.host.readFile('/etc/sftp/host.pub'))).code).toBe(0);
    await deploy(`repository: small, ${never}, keep: { last: 1 }`);
    await cluster.json(0, ['repository', 'rm', 'offsite', '--yes']);
    await eventually(async () => (await findings()).length === 0, soon);
  });

  test('reports that it is full, and keeps its only backup', options, async () => {
    const hash = await addData('2M');
    await untilReplicated();
    const { id } = await backUp();
    await addData('30M');
    await untilReplicated();
    await expectFailure('backup run shop', 'repository small is full');
    await expectFinding('last good backup: less than an hour ago', 'repository small is full');
    expect(await ids('small')).toEqual([id]);
    expect(await restic(directory, `dump --no-lock ${id} volumes/data/m | sha256sum`)).toBe(hash);
    await targets.host.mustExec('mount -o remount,size=100m /srv/sftp/small');
    expect(await expectRecovery()).toMatchObject({ expired: 1 });
    expect(await host(1).mustExec('find /run/trellis -name "restic-*"')).toBe('');
  });
});

test(
  'a directory that a file declares is created on request, and a missed backup is made up',
  options,
  async () => {
    const file = `apiVersion: trellis/v1
roles: { edge: {} }
repositories: { usb: { url: /srv/usb, passwordSecret: password } }
storage: { notes: { role: edge, path: /srv/notes, backup: { repository: usb, ${never} } } }
services: { notes: { role: edge, image: 'notes:1', follows: notes, mounts: { /data: . }, count: 1, command: ${writer} } }`;
    await cluster.mustApply(0, 'apiVersion: trellis/v1\nroles: { edge: {} }', []);
    await cluster.json(0, ['role', 'add', 'edge', '--host', 'h3']);
    await cluster.mustApply(0, file, ['--wait']);
    await expectFailure(
      'backup run notes',
      'does not exist on this host; mount /srv/usb, or create it with `trellis repository init usb`',
    );
    expect(await cluster.json(2, ['repository', 'init', 'usb'])).toMatchObject({
      host: 'h3',
      isNew: true,
    });
    expect(await cluster.json(2, ['backup', 'run', 'notes'])).toMatchObject({
      source: 'live',
      files: 2,
    });

    const records = '/var/lib/trellis/plugins/backups/tasks.json';
    await eventually(() => host(2).readFile(records).includes('"check/'), soon);
    // The host is down for longer than the interval of both the backup and the check.
    await cluster.daemon(2).signal('TERM');
    await cluster.daemon(2).exited;
    const earlier = (_: string, key: string, ms: string) =>
      `"${key}":${Number(ms) - 5 * 366 * 86_400_000}`;
    const age = (text: string) => text.replaceAll(/"(\w+Ms)":(\d+)/g, earlier);
    host(2).writeFile(records, age(host(2).readFile(records)));
    await cluster.startDaemon(2);
    await eventually(async () => {
      const [, usb] = await cluster.ask<RepositoryRow[]>(0, 'repository/ls');
      const { backups } = await cluster.json<BackupList>(0, ['backup', 'ls', 'notes']);
      expect([backups.length, usb?.check.state], JSON.stringify(usb)).toEqual([2, 'ok']);
      return true;
    }, soon);
  },
);
