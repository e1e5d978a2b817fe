/** Tests `trellis backup restore` with real restic and sshd, for storage with snapshots, with rsync and without replicas. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { BackupResult } from '../../plugins/backups/answers.ts';
import type { RestoreAnswer } from '../../plugins/backups/restore/commands.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const soon = { withinMs: 60_000, everyMs: 200 };
const timeout = 240_000;
/** The service keeps its log open, so after a restore it writes to the previous data unless it is restarted. */
const command = `[sh, -c, 'trap "[ -e /data/hang ] || exit" TERM; exec >>/data/log; while :; do date +%s; sleep 0.2; done']`;
const backup = "backup: { repository: offsite, schedule: '0 0 29 2 *' }";
const project = (settings: string): string => `x-trellis: { ${settings} }
services:
  writer: { image: 'notes:1', command: ${command}, volumes: ['data:/data'] }
volumes: { data: }
`;
const localFile = `apiVersion: trellis/v1
storage:
  plain: { role: main, path: /srv/plain, ${backup} }
services:
  plain: { role: main, image: 'notes:1', follows: plain, mounts: { /data: . }, count: 1, command: ${command} }
`;
const fillFiles = `mkdir -p files/empty && cd files && echo first >text && ln text hard && ln -s /nowhere soft
  mkfifo pipe && touch 'odd $name "x"' && chown -hR 70:71 . && chmod 2750 . && chmod 4711 text
  python3 -c "import os; [os.setxattr(p, 'user.note', b'kept') for p in ('text', 'empty')]"`;
const describeFiles = `cd files && find . -printf '%p %y %U:%G %m %l\\n' | sort && cat text && stat -c %h text
  python3 -c "import os; print([os.getxattr(p, 'user.note') for p in ('text', 'empty')])"`;

let targets: BackupTargets;
let cluster: TestCluster;

const host = (index: number): LocalHost => cluster.bed.host(index);
const dataOf = (name: string): string => `/srv/trellis/${name}/volumes/data`;
const inside = (index: number, dir: string, script: string): Promise<string> =>
  host(index).mustExec(`set -e; cd ${dir}; ${script}`);
const restore = (index: number, ...words: string[]): Promise<RestoreAnswer> =>
  cluster.json(index, ['backup', 'restore', ...words, '--yes']);

async function backUp(name: string): Promise<BackupResult> {
  return await cluster.json<BackupResult>(0, ['backup', 'run', name]);
}

async function deploy(name: string, settings: string): Promise<void> {
  host(0).writeFile(`/root/${name}/compose.yaml`, project(settings));
  await cluster.json(0, ['apply', '-f', `/root/${name}/compose.yaml`, '--wait']);
  await untilReplicated(name);
}

async function untilReplicated(name: string): Promise<void> {
  await eventually(async () => {
    const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
    const { hosts = [], epoch } = rows.find((row) => row.name === name) ?? {};
    const ready = hosts.filter((one) => one.isInSync && one.epoch === epoch && one.epoch > 0);
    expect(ready, JSON.stringify(hosts)).toHaveLength(2);
    return true;
  }, soon);
}

async function untilWriting(index: number, dir: string): Promise<void> {
  const before = host(index).readFile(`${dir}/log`).length;
  await eventually(() => host(index).readFile(`${dir}/log`).length > before, soon);
}

async function undo({ undo: commands }: RestoreAnswer): Promise<void> {
  expect(commands).not.toEqual([]);
  for (const line of commands) await host(0).mustExec(`${line} --yes`, { timeoutMs: timeout });
}

/** Lists the temporary directories of backups and restores. */
async function leftovers(index: number): Promise<string> {
  const names = '/var/lib/trellis-pool/mnt/* /srv/trellis/.*.trellis /srv/.*.trellis';
  return (await host(index).exec(`for d in ${names}; do ls -d $d/backup $d/restore; done`)).stdout;
}

beforeAll(async () => {
  targets = await BackupTargets.start();
  cluster = await TestCluster.create({ hosts: 2, roles: [['main'], ['main']] });
  await targets.connect(cluster.bed);
  await cluster.login(1);
  await makeImage(host(0), 'notes:1', {});
  host(0).writeFile('/root/key', targets.sftp.privateKey.replaceAll('\n', '\r\n  '));
  await host(0).mustExec(
    `set -e; echo long-password | trellis secret put password; trellis secret put key /root/key
    trellis repository add offsite ${targets.sftp.url}/all --password-secret password --credentials-secret key`,
    { timeoutMs: timeout },
  );
}, 600_000);

afterAll(() => Promise.all([cluster?.destroy(), targets?.destroy()]));

describe.each(['snapshots', 'rsync'])('a project that is replicated with %s', (name) => {
  const data = dataOf(name);
  let saved: BackupResult;
  let files: string;

  test(
    'is restored in place from a backup of its standby, and the printed command undoes that',
    { timeout },
    async () => {
      await deploy(name, `replication: ${name}, ${backup}`);
      await inside(0, data, fillFiles);
      files = await inside(0, data, describeFiles);
      expect(files).toContain('./text f 70:71 4711');
      saved = await backUp(name);
      expect(saved).toMatchObject({ host: 'h2', source: 'replica' });
      await inside(0, data, 'rm -r files; echo later >note');

      const unconfirmed = await cluster.trellis(1, ['backup', 'restore', name]);
      expect(unconfirmed.code).not.toBe(0);
      expect(unconfirmed.stderr).toContain(
        `replace the data of ${name} on h1 with backup ${saved.id}`,
      );
      expect(host(0).exists(`${data}/files`)).toBe(false);

      const answer = await restore(1, name);
      expect(await inside(0, data, describeFiles)).toBe(files);
      expect(host(0).exists(`${data}/note`)).toBe(false);
      await untilWriting(0, data);

      await undo(answer);
      expect([host(0).readFile(`${data}/note`), host(0).exists(`${data}/files`)]).toEqual([
        'later\n',
        false,
      ]);
      await untilWriting(0, data);
    },
  );

  test('has the restored files on its standby too', { timeout }, async () => {
    // The service ignores SIGTERM, so that its stop takes longer than a replica may lag.
    await inside(0, data, 'touch hang');
    const { discard } = await restore(0, name, '--from', saved.id);
    const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
    expect(rows.find((row) => row.name === name)?.hosts).toContainEqual(
      expect.objectContaining({ host: 'h2', isInSync: true }),
    );
    await cluster.json(0, ['lease', 'switch', name, '--to', 'h2', '--yes']);
    await eventually(() => host(1).exists(`${data}/log`), soon);
    expect(await inside(1, data, describeFiles)).toBe(files);
    await host(0).mustExec(`${discard} --yes`);
    expect([await leftovers(0), await leftovers(1)]).toEqual(['', '']);
  });

  test(
    'is restored under a new name, on which another project then runs',
    { timeout },
    async () => {
      const copy = `${name}-copy`;
      expect(await restore(0, name, '--as', copy)).toMatchObject({
        isNew: true,
        host: 'h1',
        undo: [],
      });
      await untilReplicated(copy);
      host(0).writeFile('/root/copy/compose.yaml', project(`replication: ${name}, ${backup}`));
      await cluster.json(0, [
        'apply',
        '-f',
        '/root/copy/compose.yaml',
        '--project',
        copy,
        '--wait',
      ]);
      expect(await inside(0, dataOf(copy), describeFiles)).toBe(files);
      await untilWriting(0, dataOf(copy));
      const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
      expect(rows.find((row) => row.name === copy)?.method).toBe(name);
      expect(await host(0).mustExec(`ls /srv/trellis/.${copy}.trellis`)).not.toContain('aside');
      expect((await cluster.trellis(0, ['backup', 'run', copy])).stderr).toContain('it is a copy');
      await cluster.json(0, ['backup', 'resume', copy, '--yes']);
      expect(await backUp(copy)).toMatchObject({ storage: copy });
      await cluster.json(0, ['down', copy, '--yes']);
    },
  );

  test(
    'is restored under the name of a removed project, whose files are kept',
    { timeout },
    async () => {
      const copy = `${name}-copy`;
      await inside(0, dataOf(copy), 'rm -r files; echo left >note');
      const answer = await restore(0, name, '--as', copy);
      await untilReplicated(copy);
      expect(await inside(0, dataOf(copy), describeFiles)).toBe(files);
      await undo(answer);
      expect(host(0).readFile(`${dataOf(copy)}/note`)).toBe('left\n');
      await cluster.json(0, ['storage', 'rm', copy, '--yes']);
    },
  );
});

describe('storage without replicas or a lease', () => {
  const data = '/srv/plain';
  const stop = (): Promise<unknown> => cluster.json(0, ['service', 'stop', 'plain', '--wait']);
  let saved: BackupResult;

  async function expectRefusal(words: readonly string[], message: string): Promise<void> {
    const { code, stderr } = await cluster.trellis(0, ['backup', 'restore', ...words, '--yes']);
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
    await expectUntouched();
  }

  async function expectUntouched(): Promise<void> {
    await eventually(async () => (await leftovers(0)) === '', soon);
    expect([host(0).readFile(`${data}/note`), host(0).exists(`${data}/files`)]).toEqual([
      'later\n',
      false,
    ]);
  }

  test(
    'is restored with the owner of its directory once its service is stopped',
    { timeout },
    async () => {
      await host(0).mustExec(`mkdir ${data} && mount -t tmpfs -o size=200m tmpfs /mnt`);
      await cluster.mustApply(0, localFile, ['--init-on', 'h1', '--wait']);
      await inside(
        0,
        data,
        `chown 70:72 .; chmod 710 .; head -c 40M /dev/urandom >large; ${fillFiles}`,
      );
      const files = await inside(0, data, describeFiles);
      saved = await backUp('plain');
      expect(saved).toMatchObject({ host: 'h1', source: 'live' });
      await inside(0, data, 'rm -r files large; echo later >note; chown 0:0 .; chmod 755 .');
      await expectRefusal(['plain'], 'trellis service stop plain');

      await stop();
      const answer = await restore(1, 'plain');
      expect(await inside(0, data, describeFiles)).toBe(files);
      expect(await inside(0, data, 'stat -c %u:%g:%a .')).toBe('70:72:710\n');
      await undo(answer);
      await expectUntouched();
      await stop();
    },
  );

  test('keeps its data if the ID is wrong or belongs to another storage', { timeout }, async () => {
    await expectRefusal(['plain', '--from', '0123abcd'], 'trellis backup ls');
    await expectRefusal(['plain', '--from=--target=/'], 'must be `latest` or the ID of a backup');
    await expectRefusal(['plain', '--from', (await backUp('rsync')).id], 'trellis backup ls');
  });

  test('keeps its data if the backup is damaged', { timeout }, async () => {
    const packs = `${targets.sftp.directory}/all/data`;
    const largest = `ls -S ${packs}/*/* | head -n 1`;
    const pack = (await targets.host.mustExec(largest)).trim();
    await targets.host.mustExec(
      `cp ${pack} /root/pack; dd if=/dev/zero of=${pack} bs=4k seek=9 count=1 conv=notrunc`,
    );
    await expectRefusal(['plain'], 'repository offsite');
    await targets.host.mustExec(`cat /root/pack >${pack}`);
  });

  test(
    'keeps its data if the CLI or the daemon is killed during the download',
    { timeout },
    async () => {
      const limit = 'tc qdisc add dev lan1 root tbf rate 8mbit burst 32k latency 100ms';
      await targets.host.mustExec(limit);
      for (const victim of ['CLI', 'daemon']) {
        const cli = await host(0).spawn('trellis backup restore plain --yes');
        await eventually(() => /downloaded .* of 4\d/.test(cli.log()), soon);
        expect(await leftovers(0)).toBe('/srv/.plain.trellis/restore\n');
        if (victim === 'CLI') await cli.signal('KILL');
        else {
          await cluster.signalDaemon(0, 'KILL');
          await cluster.startDaemon(0);
          await cluster.login(0);
        }
        expect(await cli.exited).not.toBe(0);
        await eventually(async () => (await host(0).exec('pidof restic')).stdout === '', {
          withinMs: 10_000,
        });
        await expectUntouched();
      }
      await targets.host.mustExec('tc qdisc del dev lan1 root');
    },
  );

  test('is not restored to a disk that is too small', { timeout }, async () => {
    await host(0).mustExec(
      'mount -o remount,size=30m /mnt && mkdir /mnt/small && echo mine >/mnt/small/note',
    );
    const small =
      'apiVersion: trellis/v1\nstorage:\n  small: { role: main, path: /mnt/small, exclusive: true }\n';
    await cluster.mustApply(0, small, ['--init-on', 'h1', '--wait']);
    await eventually(
      () => cluster.json(0, ['backup', 'restore', 'plain', '--as', 'small', '--dry-run']),
      soon,
    );
    await expectRefusal(['plain', '--as', 'small'], 'not enough disk space');
    expect(await host(0).mustExec('cd /mnt && find . -type f | xargs grep -H .')).toBe(
      './small/note:mine\n',
    );
  });

  test('is restored to a new storage, which can be removed again', { timeout }, async () => {
    expect(await restore(1, 'plain', '--as', 'spare')).toMatchObject({ host: 'h2', isNew: true });
    expect(host(1).readFile('/srv/trellis/spare/files/text')).toBe('first\n');
    await cluster.json(1, ['storage', 'rm', 'spare', '--yes']);
    const owned = await cluster.trellis(1, ['storage', 'rm', 'plain', '--yes']);
    expect(owned.stderr).toContain('storage plain belongs to');
    expect((await cluster.trellis(1, ['export'])).stdout).not.toContain('spare');
  });
});
