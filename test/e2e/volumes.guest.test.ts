/** Runs two emulated diskless PCs, and PostgreSQL on a volume that moves between them, with real iSCSI, md and ext4. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { SystemList } from '../../plugins/metal/answers.ts';
import { eventually } from '../await.ts';
import { BlockLan } from '../testbed/block-lan.ts';
import { type InsertLoop, rowsIn } from '../testbed/database.ts';
import type { MetalGuest } from '../testbed/metal-guest.ts';
import { minutes } from '../testbed/metal-lan.ts';

const [patiently, slow] = [{ withinMs: minutes(12), everyMs: 500 }, { timeout: minutes(35) }];
let bed: BlockLan;
let first: MetalGuest;
const trellis = (line: string) => bed.lan.trellis(line);
const inSync = (name: string) => bed.volume(name, ({ state }) => state === 'in sync');
/** Cuts off a pool host in the private network, which the hosts' own volumes do not use. */
const block = (index: number, verb: string) =>
  bed.lan.cluster.bed
    .host(index)
    .mustExec(`iptables ${verb} INPUT -p tcp --dport 7444 ! -i eth0 -j DROP`);

beforeAll(async () => {
  bed = await BlockLan.create();
}, minutes(20));

afterAll(() => bed?.destroy());

describe('a diskless host', slow, () => {
  const identity =
    'hostname; cat /etc/machine-id /etc/ssh/*ed25519_key.pub /var/lib/trellis/host.id';

  test('joins, is no voter, and grows while it runs', async () => {
    first = await bed.add('install ID --diskless 8Gi');
    await first.run('echo hello | tee /srv/note /etc/note');
    await inSync('db-001.root');
    expect(await trellis('host ls')).toMatch(/db-001 .*voter=never/);
    await expect(trellis('pool add db-001 --size 1Gi --yes')).rejects.toThrow('diskless');
    const size = async () => Number(await first.run('df -m --output=size /srv | tail -n 1'));
    const before = await size();
    await trellis('storage grow db-001.root +128Mi --yes');
    expect(await size()).toBeGreaterThan(before + 115);
  });

  test('is cloned while it runs, with its files and without its identity', async () => {
    const before = await first.run(identity);
    const clone = await bed.add('clone db-001 ID');
    expect(await clone.run('cat /srv/note /etc/note')).toBe('hello\nhello\n');
    const lines = new Set(`${before}\n${await clone.run(identity)}`.split('\n').filter(Boolean));
    expect([lines.size, await first.run(identity)]).toEqual([8, before]);
    await bed.volume('db-002.root', ({ state }) => state === 'rebuilding');
  });
});

describe('PostgreSQL on a volume', slow, () => {
  let loop: InsertLoop;
  const committed = () => loop.inserts().filter(({ isOk }) => isOk);
  const untilWriting = () => {
    const before = committed().length;
    return eventually(() => committed().length > before + 10, patiently);
  };
  const lostRows = async () => {
    const acknowledged = committed().map(({ number }) => number);
    const rows = await eventually(
      () => rowsIn(bed.lan.cluster.bed.host(0), bed.database),
      patiently,
    );
    return acknowledged.filter((number) => !rows.has(number));
  };

  test('keeps running while the volume grows', async () => {
    await bed.loadDatabaseImage();
    // More frequent commits can leave the emulated host's daemon no CPU time.
    loop = await bed.startDatabase('pg', 'iscsi', 3_000);
    await inSync('pg');
    await untilWriting();
    const { host } = await inSync('pg');
    const sinceMs = Date.now();
    await trellis('storage grow pg 128Mi --yes');
    await untilWriting();
    expect(
      Number(await bed.guests.get(host)!.run('df -m --output=size /srv/pg | tail -n 1')),
    ).toBeGreaterThan(100);
    expect(loop.inserts().filter(({ isOk, atMs }) => !isOk && atMs > sinceMs)).toEqual([]);
  });

  test('keeps running when a pool host loses power, whose copy then catches up', async () => {
    const { copies, host } = await inSync('pg');
    const index = Number(copies.find(({ pool }) => pool !== 'h1')!.pool[1]) - 1;
    const sinceMs = Date.now();
    await bed.lan.cluster.bed.host(index).powerCut();
    await bed.volume('pg', ({ state }) => state === 'degraded');
    await untilWriting();
    await expect(trellis('storage grow pg +64Mi --yes')).rejects.toThrow('degraded');
    await bed.powerOn(index);
    for (const name of ['pg', 'db-001.root']) await inSync(name);
    expect([
      (await inSync('pg')).host,
      loop.inserts().filter(({ isOk, atMs }) => !isOk && atMs > sinceMs),
    ]).toEqual([host, []]);
  });

  test('moves to the other host with writes that were not flushed', async () => {
    const { host } = await inSync('pg');
    await bed.guests.get(host)!.run('echo cached >/srv/pg/note');
    await trellis('lease switch pg --yes');
    const moved = await bed.volume('pg', (row) => row.host !== host && row.state === 'in sync');
    expect(await bed.guests.get(moved.host)!.run('cat /srv/pg/note')).toBe('cached\n');
    await eventually(
      async () => !(await bed.guests.get(host)!.run('iscsiadm -m session')).includes('.pg.'),
      patiently,
    );
    await untilWriting();
  });

  test('loses no commit when its host loses power', async () => {
    const { host } = await inSync('pg');
    await bed.guests.get(host)!.powerCut();
    await bed.volume('pg', (row) => row.host !== host && row.state === 'in sync');
    await untilWriting();
    expect(await lostRows()).toEqual([]);
  });

  test('waits if only an outdated copy is left, and continues when the other returns', async () => {
    const [old, current] = (await inSync('pg')).copies.map(({ pool }) => Number(pool[1]) - 1);
    await block(old!, '-I');
    await bed.volume('pg', ({ state }) => state === 'degraded');
    await untilWriting();
    await block(current!, '-I');
    await bed.volume('pg', ({ state }) => state === 'waiting');
    await block(old!, '-D');
    await bed.volume(
      'pg',
      ({ state, details }) =>
        state === 'waiting' && /^no copy is known[^:]*: pool h.: [^,]*failed$/.test(details),
    );
    await block(current!, '-D');
    await inSync('pg');
    await untilWriting();
    expect(await lostRows()).toEqual([]);
    await loop.stop();
  });
});

describe('a volume with data', slow, () => {
  let holder: MetalGuest;
  const read = () => holder.run('dd if=/srv/notes/data iflag=direct bs=1M status=none | md5sum');
  const write = () => holder.run('dd if=/dev/urandom of=/srv/notes/data bs=1M count=4 conv=fsync');

  test('moves out of a pool that is removed', async () => {
    await trellis('service stop pg-server --yes');
    await trellis('pool add h3 --path /srv/disk/spare --size 22Gi --yes');
    bed.lan.cluster.bed.host(0).writeFile(
      '/root/notes.yaml',
      `apiVersion: trellis/v1
storage: { notes: { role: db, path: /srv/notes, driver: iscsi, exclusive: true, size: 64Mi, lease: { profile: wan } } }`,
    );
    await trellis('apply -f /root/notes.yaml --yes');
    const { host, copies } = await inSync('notes');
    expect(copies.map(({ pool }) => pool)).toContain('h3.2');
    holder = bed.guests.get(host)!;
    await write();
    await trellis('pool rm h3.2 --yes');
    expect((await inSync('notes')).copies.map(({ pool }) => pool)).toEqual([
      'h1',
      expect.stringMatching(/^h[23]$/),
    ]);
    expect(await bed.lan.cluster.bed.host(2).mustExec('ls /srv/disk/spare/volumes')).toBe('');
  });

  test('starts from that new copy when it is outdated only after storage init, and is repaired', async () => {
    const { pool } = (await inSync('notes')).copies[1]!;
    const [old, before] = [Number(pool[1]) - 1, await read()];
    await block(old, '-I');
    await write();
    await bed.volume('notes', ({ state }) => state === 'degraded');
    await block(0, '-I');
    await bed.volume('notes', ({ state }) => state === 'waiting');
    await block(old, '-D');
    await trellis(`storage init notes --on ${pool} --yes`);
    await inSync('notes');
    expect(await read()).toBe(before);
    await block(0, '-D');
    await trellis('storage repair notes --yes --wait');
    const { copies } = await inSync('notes');
    expect(copies.map(({ state }) => state)).toEqual(['complete', 'complete', 'left']);
  });
});

describe('a system update of a diskless host', slow, () => {
  test('keeps its data', async () => {
    const { host } = await inSync('pg');
    await trellis('system build --offline');
    await eventually(() => trellis(`system update --host ${host} --dry-run`), patiently);
    expect(await trellis(`system update --host ${host} --yes --wait`)).toContain('is complete');
    expect(await bed.guests.get(host)!.run('cat /proc/cmdline /srv/note')).toMatch(
      /slot=b.*hello/s,
    );
  });

  test('rolls back from a version that cannot boot', async () => {
    const { host } = await inSync('pg');
    await bed.lan.define('', 'ln -sf /bin/false /sbin/init');
    await trellis('system build --offline');
    await eventually(() => trellis(`system update --host ${host} --yes`), patiently);
    const rolledBack = await eventually(
      async () =>
        (await bed.lan.cluster.ask<SystemList>(0, 'system/ls')).hosts.find(
          ({ state }) => state === 'rolled-back',
        ),
      { ...patiently, withinMs: minutes(20) },
    );
    expect(rolledBack).toMatchObject({ name: host, partition: 'B' });
    expect(bed.guests.get(host)!.output).toContain('Kernel panic');
  });
});
