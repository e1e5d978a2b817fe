/**
 * Tests a real database on four hosts. Its storage is active on one host and replicated to the others, and the server
 * runs where the storage is active. A client finds the server by name and inserts rows continuously. The rows that the
 * server reported as committed are compared with the rows that actually exist.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import type { LeaseDetails, MoveAnswer } from '../../daemon/answers/lease.ts';
import type {
  StorageCopyRow,
  StorageRow,
} from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import {
  databaseImage,
  gapOf,
  insertLoop,
  rowsIn,
  tenuresOn,
  type Insert,
  type InsertLoop,
  type Tenure,
} from '../testbed/database.ts';

const desired = `
apiVersion: trellis/v1
roles: { db: {} }
storage:
  dbdata: { role: db, driver: sync, exclusive: true, path: /srv/db }
services:
  database:
    role: db
    image: demo/database:1
    exclusive: true
    follows: dbdata
    count: { perRole: { min: 1, max: 1 } }
    ports: [ { name: sql, container: 5432 } ]
    stopGrace: 10s
`;

const indexes = [0, 1, 2, 3] as const;
const report: Record<string, unknown> = {};
let cluster: TestCluster;
let server: { name: string; port: number };
let loop: InsertLoop | null = null;
/**
 * The periods in which each host ran the database, keyed by host and epoch. They are collected after each test, because
 * a host that may no longer run the service removes its container, and the log with it.
 */
const known = new Map<string, Tenure>();
/** Index of the host that the client inserts rows from. */
let client = 0;
/** Rows up to this number may be lost, because their host lost power. */
let forgetBefore = 0;
/** The longest interval between two scans of the files by the primary, on a busy machine. */
const lookMsMax = 4_500;
const partitionMs = 6_000;
/** Longer than a failover takes. */
const staleMs = 6_000;
const wrapBtrfs = 'cp /usr/bin/btrfs /usr/bin/btrfs.real && mount --bind /run/btrfs /usr/bin/btrfs';
const failingReceive = '#!/bin/sh\n[ "$1" != receive ] && exec btrfs.real "$@"\n';

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 4, roles: indexes.map(() => ['db']) });
  await databaseImage(cluster.bed.host(0), 'demo/database:1');
}, 240_000);

afterAll(async () => {
  console.log('database:', JSON.stringify(report, null, 1));
  try {
    await loop?.stop();
  } finally {
    await cluster?.destroy();
  }
});

afterEach(async () => {
  const hosts = cluster.bed.hosts.filter(({ isOn }) => isOn);
  for (const found of await tenuresOn(hosts)) {
    const key = `${found.host}@${found.epoch}`;
    const { firstMs, lastMs } = known.get(key) ?? found;
    known.set(key, {
      ...found,
      firstMs: Math.min(firstMs, found.firstMs),
      lastMs: Math.max(lastMs, found.lastMs),
    });
  }
});

const nameOf = (index: number): string => cluster.bed.host(index).name;
const isOn = (index: number): boolean => cluster.bed.host(index).isOn;
const live = (): number[] => indexes.filter(isOn);

async function storage(from: number): Promise<StorageRow> {
  const [row] = await cluster.json<StorageRow[]>(from, ['storage', 'ls']);
  if (row === undefined) throw new Error('no storage');
  return row;
}

const copyOf = (row: StorageRow, index: number): StorageCopyRow | undefined =>
  row.hosts.find(({ host }) => host === nameOf(index));

async function holder(withinMs = 30_000): Promise<{ index: number; epoch: number }> {
  return eventually(
    async () => {
      const [one, ...others] = await cluster.holders('storage dbdata');
      expect(others).toEqual([]);
      return one ?? null;
    },
    { withinMs, everyMs: 50, what: 'a host holds the lease' },
  );
}

/** Returns the hosts on which the database container is running. */
async function running(): Promise<number[]> {
  const found = await Promise.all(
    live().map(async (index) => {
      const { stdout } = await cluster.bed
        .host(index)
        .docker(['ps', '-q', '--filter', 'label=trellis.service=database']);
      return stdout.trim() === '' ? [] : [index];
    }),
  );
  return found.flat();
}

async function waitInSync(withinMs = 60_000): Promise<StorageRow> {
  return eventually(
    async () => {
      const from = live()[0] ?? 0;
      const row = await storage(from);
      const active = row.active;
      const late = live().filter((index) => {
        const copy = copyOf(row, index);
        const wanted = nameOf(index) === active ? 'active' : 'replica';
        return copy?.state !== wanted || !copy.isInSync || copy.epoch !== row.epoch;
      });
      if (active === null || late.length > 0)
        throw new Error(`${active}: ${JSON.stringify(row.hosts)}`);
      return row;
    },
    { withinMs, everyMs: 250, what: 'all replicas are in sync' },
  );
}

/** Returns the inserts that were reported as committed but are missing from the database. */
async function lostOf(inserts: readonly Insert[], from: number): Promise<readonly Insert[]> {
  const there = await eventually(() => rowsIn(cluster.bed.host(from), server), {
    withinMs: 30_000,
    everyMs: 200,
    what: 'the database answers psql',
  });
  return inserts.filter(({ number, isOk }) => isOk && !there.has(number));
}

const isRemembered = ({ number }: Insert): boolean => number > forgetBefore;

async function waitRunningOn(index: number): Promise<void> {
  await eventually(async () => (await running()).join() === String(index), {
    withinMs: 60_000,
    everyMs: 200,
    what: `it runs on ${nameOf(index)}, and nowhere else`,
  });
}

/** Returns the name of the directory that holds quarantined data on this host. */
async function asideOn(index: number): Promise<string> {
  const host = cluster.bed.host(index);
  return (await host.mustExec('cd /srv/.db.trellis && ls -d aside-* 2>/dev/null || true')).trim();
}

async function restore(index: number): Promise<void> {
  const host = cluster.bed.host(index);
  await host.boot();
  await host.startEngine();
  await cluster.startDaemon(index);
  await cluster.login(index);
  await cluster.waitReady(4);
}

/** Moves the database off the client's host, because that host must stay up. */
async function moveFromClient(): Promise<void> {
  const { index } = await holder();
  if (index !== client) return;
  const to = nameOf((client + 1) % indexes.length);
  await cluster.json(client, ['lease', 'switch', 'database', '--to', to, '--yes']);
  await waitInSync();
}

/** Waits until the client commits a row after the given time. */
async function waitCommitted(sinceMs: number, withinMs = 40_000): Promise<void> {
  await eventually(() => loop!.inserts().some(({ isOk, atMs }) => isOk && atMs > sinceMs), {
    withinMs,
    everyMs: 20,
    what: 'a row is committed',
  });
}

describe('a database on replicated storage', { timeout: 240_000 }, () => {
  it('runs on exactly one of four hosts, and the others have replicas', async () => {
    const beganMs = performance.now();
    await cluster.mustApply(0, desired, []);
    const { index } = await holder(60_000);
    await waitRunningOn(index);
    const details = await cluster.json<ServiceDetails>(0, ['service', 'show', 'database']);
    server = { name: details.address, port: details.ports[0]?.number ?? 0 };
    await eventually(() => rowsIn(cluster.bed.host(0), server), {
      withinMs: 60_000,
      everyMs: 250,
      what: 'the database is reachable by name',
    });
    const row = await waitInSync();
    report['first copies after, ms'] = Math.round(performance.now() - beganMs);
    report['bytes'] = copyOf(row, index)?.bytes;
    expect(row).toMatchObject({ driver: 'sync', active: nameOf(index), lease: 'storage dbdata' });
    for (const other of indexes.filter((one) => one !== index))
      expect(copyOf(row, other)).toMatchObject({ state: 'replica', isInSync: true, reason: null });
    // The path is empty on a standby, so that nothing can be started on the data by mistake.
    const passive = cluster.bed.host((index + 1) % 4);
    expect(await passive.mustExec('ls -A /srv/db')).toBe('');
  });

  it('keeps its replicas up to date during continuous inserts, and shows their lag', async () => {
    const { index } = await holder();
    client = (index + 3) % 4;
    await cluster.login(client);
    loop = await insertLoop(cluster.bed.host(client), server);
    const beganMs = Date.now();
    await waitCommitted(beganMs);
    // Each replica is repeatedly replaced by a newer point-in-time snapshot.
    const first = await storage(client);
    const lags: number[] = [];
    await eventually(
      async () => {
        const row = await storage(client);
        const others = row.hosts.filter(({ host }) => host !== row.active);
        lags.push(...others.map(({ lagMs }) => lagMs ?? Number.NaN));
        const isNewer = (copy: StorageCopyRow): boolean =>
          copy.isInSync &&
          copy.version > (first.hosts.find(({ host }) => host === copy.host)?.version ?? 0) + 3;
        if (!others.every(isNewer)) throw new Error(JSON.stringify(others));
        return true;
      },
      { withinMs: 90_000, everyMs: 250, what: 'all replicas advance' },
    );
    const { gapMs, failed } = gapOf(loop.inserts(), beganMs);
    report['while copying'] = {
      seconds: Math.round((Date.now() - beganMs) / 1_000),
      lagMsMax: Math.max(...lags),
      committed: loop.inserts().filter(({ isOk }) => isOk).length,
      longestGapMs: gapMs,
      failed,
    };
    expect(failed).toBe(0);
  });

  it('loses no committed row in a switchover, and the client reconnects automatically', async () => {
    await cluster.waitVoters(3);
    await waitInSync();
    const before = await holder();
    const to = indexes.find((index) => index !== before.index && index !== client) ?? 0;
    const atMs = Date.now();
    const order = ['lease', 'switch', 'database', '--to', nameOf(to), '--yes'];
    const answer = await cluster.json<MoveAnswer>(client, order);
    await waitCommitted(atMs + answer.tookMs);
    const after = await holder();
    expect(after.index).toBe(to);
    expect(after.epoch).toBeGreaterThan(before.epoch);
    report['switch'] = { tookMs: answer.tookMs, ...gapOf(loop!.inserts(), atMs) };
    await waitRunningOn(to);
    expect(await lostOf(loop!.inserts(), client)).toEqual([]);
    await waitInSync();
    // The previous primary becomes a replica, and none of its data has to be quarantined.
    expect(await asideOn(before.index)).toBe('');
  });

  it('fails over to an in-sync replica after a power cut, and loses no more than the reported lag', async () => {
    await waitInSync();
    await moveFromClient();
    const before = await holder();
    const shown = await storage(client);
    const shownAtMs = Date.now();
    const cutAfter = loop!.inserts().at(-1)?.number ?? 0;
    await cluster.bed.host(before.index).powerCut();
    const cutMs = Date.now();
    await waitCommitted(cutMs);
    const after = await holder();
    expect(after.index).not.toBe(before.index);
    const inserts = loop!.inserts();
    const lost = await lostOf(inserts, client);
    const lagMs = copyOf(shown, after.index)?.lagMs ?? Number.NaN;
    // The connection died with its host, so any row committed after the first failure was committed on the new primary.
    const failed = inserts.find(({ isOk, number }) => !isOk && number > cutAfter);
    const isOld = ({ isOk, number }: Insert): boolean => isOk && number < (failed?.number ?? 0);
    const lastMs = inserts.findLast(isOld)?.atMs ?? cutMs;
    const lostMs = lost[0] === undefined ? 0 : lastMs - lost[0].atMs;
    report['power cut'] = {
      ...gapOf(inserts, cutMs),
      lostRows: lost.length,
      lostMs,
      shownLagMs: lagMs,
      shownBeforeMs: cutMs - shownAtMs,
    };
    // The lost rows are all rows after one point in time. That point is no older than the reported lag plus the time
    // since the report.
    const isTail = ({ number }: Insert): boolean => number >= (lost[0]?.number ?? Infinity);
    expect(lost).toEqual(inserts.filter((one) => isOld(one) && isTail(one)));
    expect(lostMs).toBeLessThanOrEqual(lagMs + (cutMs - shownAtMs) + lookMsMax);
    await restore(before.index);
    await waitInSync(90_000);
    expect(await holder()).toMatchObject(after);
    expect(await asideOn(before.index)).toContain(`aside-${before.epoch}`);
    forgetBefore = inserts.at(-1)?.number ?? 0;
  });

  it('never runs twice when the network splits into two pairs of hosts', async () => {
    await waitInSync();
    const before = await holder();
    await cluster.bed.switch.partition([
      [0, 1],
      [2, 3],
    ]);
    const endMs = performance.now() + partitionMs;
    await eventually(
      async () => {
        const held = await cluster.holders('storage dbdata');
        expect(held.length).toBeLessThanOrEqual(1);
        return performance.now() > endMs && held.length === 1;
      },
      { withinMs: partitionMs + 40_000, everyMs: 100, what: 'one side holds the lease' },
    );
    await cluster.bed.switch.healAll();
    await cluster.waitReady(4);
    await waitCommitted(Date.now());
    const after = await holder();
    report['partition'] = { moved: after.epoch - before.epoch };
    if (after.epoch === before.epoch) {
      const lost = await lostOf(loop!.inserts().filter(isRemembered), client);
      expect(lost).toEqual([]);
    } else forgetBefore = loop!.inserts().at(-1)?.number ?? 0;
    await waitInSync(90_000);
  });

  it('resets a waiting client on the host that was isolated and fenced', async () => {
    await waitInSync();
    const { index } = await holder();
    const host = cluster.bed.host(index);
    const psql = ['psql', '-h', server.name, '-p', String(server.port), '-U', 'postgres', '-Atc'];
    const waiting = await host.spawn([...psql, 'select pg_sleep(600)']);
    const sleepers = "select count(*) from pg_stat_activity where wait_event = 'PgSleep'";
    await expect.poll(() => host.mustExec([...psql, sleepers]), { timeout: 30_000 }).toBe('1\n');
    await cluster.bed.switch.partition([[index], indexes.filter((other) => other !== index)]);
    await eventually(
      async () => (await cluster.holders('storage dbdata')).some((one) => one.index !== index),
      { withinMs: 40_000, everyMs: 200, what: 'another host holds the lease' },
    );
    await cluster.bed.switch.healAll();
    await cluster.waitReady(4);
    await expect.poll(() => waiting.log(), { timeout: 40_000 }).toMatch(/connection/);
    await waitCommitted(Date.now());
    forgetBefore = loop!.inserts().at(-1)?.number ?? 0;
    await waitInSync(90_000);
  });

  it('fails over to a stale replica only after an operator confirms twice', async () => {
    await waitInSync();
    await moveFromClient();
    const before = await holder();
    const others = indexes.filter((index) => index !== before.index);
    const stale = others.find((index) => index !== client) ?? 0;
    const rest = others.filter((index) => index !== stale);
    // This host cannot replicate without `btrfs receive`, and the others are drained, so no host is eligible to take
    // over.
    cluster.bed.host(stale).writeFile('/run/btrfs', failingReceive, 0o755);
    await cluster.bed.host(stale).mustExec(wrapBtrfs);
    for (const index of rest) await cluster.json(client, ['host', 'drain', nameOf(index), '--yes']);
    await eventually(
      async () => {
        const row = await storage(client);
        if (copyOf(row, stale)?.isInSync === false) return true;
        throw new Error(JSON.stringify([row, loop?.inserts().at(-1)]));
      },
      { withinMs: 60_000, everyMs: 250, what: 'the replica is reported as stale' },
    );
    const order = ['lease', 'switch', 'database', '--to', nameOf(stale), '--yes', '--json'];
    const refused = await cluster.trellis(client, order);
    expect(refused.code).not.toBe(0);
    expect(refused.stdout + refused.stderr).toContain('STALE_COPY');

    const cutMs = Date.now();
    await cluster.bed.host(before.index).powerCut();
    const row = await eventually(
      async () => {
        const found = await cluster.json<LeaseDetails>(client, ['lease', 'show', 'database']);
        expect(found.holder).toBe(null);
        const candidate = found.candidates.find(({ host }) => host === nameOf(stale));
        expect(candidate).toMatchObject({ mayTake: false, reasons: [{ code: 'not-in-sync' }] });
        return candidate;
      },
      { withinMs: 30_000, everyMs: 200, what: 'it has no holder, and one reason for it' },
    );
    report['stale'] = row.reasons[0]?.text;
    const waitedMs = performance.now() + staleMs;
    await eventually(
      async () => {
        expect(await cluster.holders('storage dbdata')).toEqual([]);
        return performance.now() > waitedMs;
      },
      { withinMs: staleMs + 20_000, everyMs: 250 },
    );

    const force = ['lease', 'force-active', 'database', '--host', nameOf(stale), '--yes'];
    const once = await cluster.trellis(client, [...force, '--json']);
    expect(once.stdout + once.stderr).toContain('CONFIRMATION_NEEDED');
    const answer = await cluster.json<MoveAnswer>(client, [...force, '--confirm', 'database']);
    expect(answer.to).toBe(nameOf(stale));
    // Check that the takeover was forced, and did not happen because the host came to consider its replica in sync.
    await eventually(
      async () => {
        const after = await cluster.json<LeaseDetails>(stale, ['lease', 'show', 'database']);
        expect(after.history.at(-1)).toMatchObject({ what: 'forced', host: nameOf(stale) });
        return true;
      },
      { withinMs: 10_000 },
    );
    await waitCommitted(cutMs);
    const lost = await lostOf(loop!.inserts().filter(isRemembered), client);
    report['forced'] = { tookMs: answer.tookMs, lostRows: lost.length };
    expect(lost.length).toBeGreaterThan(0);
    expect((await holder()).index).toBe(stale);

    await cluster.bed.host(stale).mustExec('umount -l /usr/bin/btrfs');
    for (const index of rest) await cluster.json(client, ['host', 'undrain', nameOf(index)]);
    await restore(before.index);
    await waitInSync(90_000);
    expect(await asideOn(before.index)).toContain(`aside-${before.epoch}`);
  });

  it('never ran on two hosts at the same time', () => {
    const tenures = [...known.values()].toSorted((a, b) => a.firstMs - b.firstMs);
    report['tenures'] = tenures.map(({ host, epoch }) => `${host}@${epoch}`).join(' ');
    expect(tenures.length).toBeGreaterThanOrEqual(4);
    for (const [index, next] of tenures.slice(1).entries()) {
      const one = tenures[index]!;
      expect(next.epoch, `${next.host} after ${one.host}`).toBeGreaterThan(one.epoch);
      expect(next.firstMs, `${next.host}@${next.epoch}`).toBeGreaterThan(one.lastMs);
    }
  });
});
