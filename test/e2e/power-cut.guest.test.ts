/**
 * Tests a power cut that loses the page cache, which a testbed host cannot simulate. In an emulated VM, PostgreSQL
 * writes to storage that the storage plugin has placed in a pool: btrfs on a loop device, backed by a file on ext4.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { defaultPoolDirectory as pool } from '../../plugins/storage-api.ts';
import { eventually } from '../await.ts';
import { DiskGuest } from '../testbed/disk-guest.ts';

const storage = '/srv/trellis/bank';
const asPostgres =
  'cd /; setpriv --reuid postgres --regid postgres --init-groups env PATH=/usr/lib/postgresql/15/bin:/usr/bin';
const startPostgres = `${asPostgres} pg_ctl start --timeout 240 --log /tmp/postgres.log --pgdata ${storage}/data`;
const commitsMin = 500;
const snapshotsMin = 5;

let guest: DiskGuest;
/** The number of the last row whose commit was acknowledged before the power cut. */
let lastCommitted: number;

const lastNumber = (pattern: RegExp): number =>
  Number([...guest.output.matchAll(pattern)].at(-1)?.[1] ?? 0);
const committed = (): number => lastNumber(/committed (\d+)\n/g);
const version = (): number => lastNumber(/storage active with snapshots, version (\d+)\n/g);

async function createGuest(): Promise<DiskGuest> {
  const dir = mkdtempSync(path.join(tmpdir(), 'trellis-guest-code-'));
  try {
    await build({
      entryPoints: [path.join(import.meta.dirname, '../testbed/guest-storage.ts')],
      outfile: path.join(dir, 'storage.mjs'),
      bundle: true,
      platform: 'node',
      format: 'esm',
      // Bundled CommonJS packages call `require`.
      banner: {
        js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);",
      },
    });
    return await DiskGuest.create(dir, ['storage.mjs']);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function startPlugin(epoch: number): Promise<void> {
  await guest.run(`tar -xf /dev/vdb -C /run; node /run/storage.mjs ${storage} ${epoch} &`);
  await guest.waitFor(/storage active with snapshots/);
}

beforeAll(async () => {
  guest = await createGuest();
  await guest.boot();
  await startPlugin(1);
  await guest.run(`
    chmod 755 ${path.dirname(storage)} ${storage}
    install -d -o postgres ${storage}/data
    ${asPostgres} initdb --data-checksums --no-locale ${storage}/data
    ${startPostgres}
    ${asPostgres} psql -c 'CREATE TABLE written (number integer PRIMARY KEY, filler text)'
    seq 1000000 | sed "s/.*/INSERT INTO written VALUES (&, repeat('x', 1000)) RETURNING 'committed ' || number;/" |
      (${asPostgres} psql -Atq --set ON_ERROR_STOP=1) &`);
  const goal = version() + snapshotsMin;
  await eventually(() => committed() >= commitsMin && version() >= goal, {
    withinMs: 300_000,
    everyMs: 100,
    what: 'PostgreSQL commits while snapshots are taken',
  });
  await guest.run('echo not flushed >/var/tmp/canary');
  await guest.powerCut();
  lastCommitted = committed();
  await guest.boot();
}, 30 * 60_000);

afterAll(() => guest?.destroy());

describe('after a power cut', { timeout: 300_000 }, () => {
  test('a write that was only in the page cache is gone', async () => {
    expect(await guest.run('touch /var/tmp/canary; cat /var/tmp/canary')).toBe('');
  });

  test('the pool and the storage are mounted without Trellis', async () => {
    for (const point of [`${pool}/mnt`, storage])
      expect(await guest.run(`findmnt -no FSTYPE,SOURCE ${point}`)).toMatch(/^btrfs +\/dev\/loop/);
    expect(await guest.run(`findmnt -no FSTYPE --target ${pool}/pool.img`)).toBe('ext4\n');
  });

  test('PostgreSQL has every acknowledged commit, and passes pg_amcheck', async () => {
    await guest.run(startPostgres);
    const count = `SELECT count(*) FROM written WHERE number <= ${lastCommitted}`;
    expect(await guest.run(`${asPostgres} psql -Atc '${count}'`)).toBe(`${lastCommitted}\n`);
    console.log(`${lastCommitted} acknowledged commits survived`);
    const check = 'pg_amcheck --install-missing --heapallindexed postgres';
    expect(await guest.run(`${asPostgres} ${check}`)).toBe('');
    await guest.run(`${asPostgres} pg_ctl stop --pgdata ${storage}/data`);
  });

  test('the pool passes btrfs check', async () => {
    await guest.run(`umount ${storage} ${pool}/mnt`);
    expect(await guest.run(`btrfs check ${pool}/pool.img`)).toContain('no error found');
  });

  test('the storage plugin continues with the same data', async () => {
    await startPlugin(2);
    expect(await guest.run(`cat ${storage}/data/PG_VERSION`)).toMatch(/^15$/m);
  });
});
