/**
 * Tests pools, reservations and fencing with real daemons and tgt. The testbed's kernel has no iSCSI, so a holder only
 * opens the copies, and qemu-io logs in for it. volumes.guest.test.ts has the real initiator.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PoolList } from '../../plugins/block/answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import type { CopyState } from '../../plugins/block/records.ts';

const [soon, slow] = [{ withinMs: 90_000, everyMs: 300 }, { timeout: 300_000 }];
const dir = '/var/lib/trellis-pool/volumes';
let cluster: TestCluster;
const host = (index: number) => cluster.bed.host(index);
const list = () => cluster.ask<PoolList>(0, 'pool/ls');
const trellis = async (line: string) => {
  const { code, stdout, stderr } = await cluster.trellis(0, line.split(' '));
  if (code !== 0) throw new Error(stderr);
  return stderr + stdout;
};
const file = (name: string, fields: string) =>
  `apiVersion: trellis/v1\nstorage: { ${name}: { role: db, path: /srv/${name}, driver: iscsi, exclusive: true, ${fields} } }`;
const apply = (name: string, fields: string, ...flags: string[]) => {
  host(0).writeFile(`/root/${name}.yaml`, file(name, fields));
  return trellis(['apply -f', `/root/${name}.yaml`, '--yes', ...flags].join(' '));
};
const copiesOn = async (index: number): Promise<CopyState[]> =>
  (
    await host(index).mustExec(
      `for one in ${dir}/*.json; do [ ! -e $one ] || { cat $one; echo; }; done`,
    )
  )
    .split('\n')
    .flatMap((line) => (line ? JSON.parse(line) : []));
const reserved = async () =>
  (await Promise.all([0, 1, 2].map(copiesOn))).map(
    (all) => all.reduce((sum, one) => sum + one.sizeBytes, 0) / 2 ** 20,
  );

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [[], ['db'], ['db']] });
}, 300_000);

afterAll(() => cluster?.destroy());

describe('a pool', slow, () => {
  test('is refused without a size, in memory, in a system directory or beyond its disk', async () => {
    await expect(trellis('pool add h1 --yes')).rejects.toThrow('give --size');
    await expect(trellis('pool add h1 --size lots --yes')).rejects.toThrow('not a size');
    await expect(trellis('pool add h1 --size 1Gi --path /etc/pool --yes')).rejects.toThrow(
      'belongs to the system',
    );
    await host(0).mustExec('mkdir /srv/memory; mount -t tmpfs none /srv/memory');
    await expect(trellis('pool add h1 --size 1Gi --path /srv/memory --yes')).rejects.toThrow(
      'tmpfs',
    );
    await expect(trellis('pool add h1 --size 900Ti --yes')).rejects.toThrow('more is free');
    await expect(trellis('pool add h1 --disk nosuchdisk --yes')).rejects.toThrow(
      'no disk nosuchdisk',
    );
    expect((await list()).pools).toEqual([]);
  });

  test('with too few offers records nothing, and gives the reason of each pool', async () => {
    await trellis('pool add h1 --size 512Mi --yes');
    await trellis('pool add h2 --size 128Mi --yes');
    await expect(apply('big', 'size: 256Mi')).rejects.toThrow('pool h2: only 128 MiB is free');
    expect([await cluster.json(0, ['storage', 'ls']), await reserved()]).toEqual([[], [0, 0, 0]]);
  });

  test('passes doctor while it is empty', async () => {
    expect((await cluster.trellis(0, ['doctor', '--verbose'])).stdout).toMatch(
      /ok +pool h1 .*no volume yet/,
    );
  });

  test('is resized by the same command, and does not contain another', async () => {
    expect(await trellis('pool add h1 --size 1Gi --dry-run')).toContain(
      'resize pool h1 from 512 MiB to 1 GiB',
    );
    await expect(trellis(`pool add h1 --size 1Gi --path ${dir} --yes`)).rejects.toThrow(
      'overlaps pool h1',
    );
  });

  test('is never overbooked by parallel requests, and a refused request releases its other copy', async () => {
    const results = await Promise.allSettled(
      ['a', 'b', 'c', 'd', 'e'].map((name) => apply(name, 'size: 64Mi')),
    );
    const made = results.filter(({ status }) => status === 'fulfilled').length;
    expect(made).toBeOneOf([1, 2]);
    expect(await reserved()).toEqual([64 * made, 64 * made, 0]);
    expect(Number(await host(1).mustExec(`du -sm ${dir} | cut -f1`))).toBeGreaterThanOrEqual(
      64 * made,
    );
  });

  test('keeps the copies of a removed storage until they are discarded', async () => {
    const names = async () => (await list()).volumes.map(({ name }) => name);
    const made = await eventually(
      async () => (await names()).length === (await copiesOn(1)).length && names(),
      soon,
    );
    await expect(trellis(`pool discard ${made[0]} --yes`)).rejects.toThrow('still needed');
    for (const name of made) {
      host(0).writeFile(`/root/${name}.yaml`, 'apiVersion: trellis/v1\n');
      expect(await trellis(`down -f /root/${name}.yaml --yes`)).toContain(`pool discard ${name}`);
    }
    expect((await reserved())[1]).toBe(64 * made.length);
    for (const name of made) await trellis(`pool discard ${name} --yes`);
    expect(await reserved()).toEqual([0, 0, 0]);
  });
});

describe('a volume', slow, () => {
  const options = ({ target, initiator, id, password }: CopyState) =>
    `--object secret,id=s,data=${password} --image-opts driver=iscsi,transport=tcp,portal=${host(0).ip}:7444,target=${target},lun=1,user=${id},password-secret=s,initiator-name=${initiator}`;
  const io = async (copy: CopyState, command: string) =>
    (await host(2).exec(`timeout 20 qemu-io ${options(copy)} -c '${command}'`)).code;
  const opened = (after: number) =>
    eventually(async () => {
      const [copy] = await copiesOn(0);
      return (
        copy !== undefined && copy.epoch > after && (await io(copy, 'read 0 4k')) === 0 && copy
      );
    }, soon);

  test('gets no holder without the kernel modules, and is not formatted', async () => {
    await expect(apply('db', 'size: 64Mi', '--wait', '--timeout=3s')).rejects.toThrow(
      'mounting volume db',
    );
    await eventually(
      async () => (await trellis('lease show db')).includes('the kernel has no module iscsi_tcp'),
      soon,
    );
    expect(await copiesOn(0)).toMatchObject([{ epoch: 0, isFresh: true }]);
  });

  test('grows only if every pool has room, and does not shrink or change its driver', async () => {
    await expect(trellis('storage grow db +1Gi --dry-run')).rejects.toThrow('is free');
    await apply('db', 'size: 100Mi');
    expect(await reserved()).toEqual([100, 100, 0]);
    await expect(apply('db', 'size: 64Mi')).rejects.toThrow('cannot shrink');
    await expect(trellis('storage grow db 64Mi --yes')).rejects.toThrow('larger size');
    host(0).writeFile('/root/db.yaml', file('db', '').replace('iscsi', 'sync'));
    await expect(trellis('apply -f /root/db.yaml --yes')).rejects.toThrow('cannot change');
  });

  test('admits only its holder, and disconnects the previous one', async () => {
    for (const index of [1, 2])
      await host(index).mustExec(
        'cd /usr/local/bin; ln -s /bin/true modprobe; ln -s /bin/false iscsiadm; ln -s /bin/false mdadm',
      );
    const first = await opened(0);
    expect(await io(first, 'write -P 1 8M 4k')).toBe(0);
    expect(await io({ ...first, password: '0'.repeat(32) }, 'read 0 4k')).toBe(1);
    expect(await io({ ...first, initiator: `${first.initiator}0` }, 'read 0 4k')).toBe(1);
    const stale = await host(2).spawn([
      'sh',
      '-c',
      `mkfifo /run/commands; exec qemu-io ${options(first)} 0<>/run/commands`,
    ]);
    await eventually(() => stale.log().includes('qemu-io>'), soon);
    // A restarted daemon must find the target that it has to delete.
    await cluster.signalDaemon(0, 'KILL');
    await cluster.startDaemon(0);
    await cluster.login(0);
    await eventually(() => trellis('lease switch db --yes'), soon);
    const second = await opened(first.epoch);
    await host(2).mustExec('echo "write -P 2 8M 4k" >/run/commands');
    expect([await io(first, 'write -P 3 8M 4k'), await io(second, 'read -P 1 8M 4k')]).toEqual([
      1, 0,
    ]);
    expect(stale.log()).not.toContain('wrote');
    await stale.signal('KILL');
  });

  test('is served again under its name after tgtd crashes', async () => {
    const { target, id } = await opened(0);
    expect(target).toMatch(
      new RegExp(String.raw`^iqn\.\d{4}-\d\d\.[a-z0-9-]+:h1\.db\.\w+\.${id}$`),
    );
    await host(0).mustExec('kill -9 $(cat /run/trellis/iscsi/tgtd.pid)');
    const copy = await opened(0);
    expect([copy.target, await io(copy, 'read -P 1 8M 4k')]).toEqual([target, 0]);
  });

  test.each([
    ['accept', 'ok', 'responds to large packets'],
    ['meta length gt 1000 drop', 'fail', 'does not respond to large packets'],
    ['drop', 'fail', 'cannot connect'],
  ])('has its pool checked by doctor, behind the rule "%s"', async (rule, result, detail) => {
    await host(1).mustExec(
      `nft 'table ip path { chain in { type filter hook input priority 0; tcp dport 7444 ${rule}; }; }'`,
    );
    const { stdout } = await cluster.trellis(0, ['doctor', '--json']);
    await host(1).mustExec('nft delete table ip path');
    expect(JSON.parse(stdout).checks).toContainEqual(
      expect.objectContaining({ name: 'pool h2', result, detail: expect.stringContaining(detail) }),
    );
  });

  test('waits while the disk of a pool is not mounted', async () => {
    await host(0).mustExec(`mv ${dir} /root/away`);
    await eventually(
      async () => (await list()).volumes[0]?.details.includes('is its disk mounted?'),
      soon,
    );
    await expect(trellis('storage init db --on h2 --yes')).rejects.toThrow('never received data');
    expect((await list()).volumes).toMatchObject([{ state: 'waiting', copies: [{}, {}] }]);
  });
});
