/**
 * PostgreSQL as the Compose project `shop` on three hosts, with a client on h3 that inserts rows all the time. Every
 * scenario starts and ends with the primary on h1 and an in-sync standby on h2.
 */
import { expect } from 'vitest';
import { hostAddress } from '../../bootstrap/local-cluster/lan-switch.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { ServiceRow } from '../../daemon/answers/service.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import type { CliResult, TestCluster } from './cluster.ts';
import { dataDir, databaseImage, insertLoop, rowsIn, type InsertLoop } from './database.ts';

const [h1, h2, h3] = [0, 1, 2];
/** h3 need not have the project's role, so the port names its address. */
const server = { name: hostAddress(h3), port: 15432 };
const composeFile = `name: shop
services:
  database:
    image: demo/database:1
    ports: ['${server.name}:${server.port}:5432']
    volumes: ['data:${dataDir}']
volumes: { data: }
`;
const patiently = { withinMs: 120_000, everyMs: 200 };

export class DatabaseCluster {
  readonly cluster: TestCluster;
  #loop: InsertLoop | null = null;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  async start(): Promise<void> {
    const { cluster } = this;
    await databaseImage(cluster.bed.host(h1), 'demo/database:1', 60);
    await cluster.waitVoters(3);
    for (const index of [h2, h3]) await cluster.login(index);
    await this.apply();
    await this.moveHome();
    this.#loop = await insertLoop(cluster.bed.host(h3), server, {
      everyMs: 50,
      durationMaxMs: 3_600_000,
    });
    await this.write();
  }

  async destroy(): Promise<void> {
    try {
      await this.#loop?.stop();
    } finally {
      await this.cluster.destroy();
    }
  }

  async apply(): Promise<void> {
    this.cluster.bed.host(h1).writeFile('/root/shop.yaml', composeFile);
    await this.cluster.json(h1, ['apply', '-f', '/root/shop.yaml', '--role=main', '--wait']);
  }

  /** Returns the rows that PostgreSQL has reported as committed. */
  acknowledged(): number[] {
    return (this.#loop?.inserts() ?? []).filter(({ isOk }) => isOk).map(({ number }) => number);
  }

  /** Waits until more rows have been committed. */
  async write(count = 20): Promise<void> {
    const wanted = this.acknowledged().length + count;
    await eventually(() => this.acknowledged().length >= wanted, { ...patiently, what: 'commits' });
  }

  /** Waits until the database accepts writes, and returns the acknowledged rows that it lacks. */
  async lostRows(): Promise<number[]> {
    await this.write();
    const acknowledged = this.acknowledged();
    const rows = await eventually(() => rowsIn(this.cluster.bed.host(h3), server), patiently);
    return acknowledged.filter((number) => !rows.has(number));
  }

  async holders(): Promise<number[]> {
    return (await this.cluster.holders('storage shop')).map(({ index }) => index);
  }

  async waitHolder(index: number): Promise<void> {
    const what = `h${index + 1} holds the storage`;
    await eventually(async () => (await this.holders()).join() === `${index}`, {
      ...patiently,
      what,
    });
  }

  /** Waits until `storage ls` on a host shows another host's replica as in sync, or as not in sync. */
  async waitInSync(index: number, isInSync = true, from = h3): Promise<void> {
    await eventually(async () => {
      const [storage] = await this.cluster.ask<StorageRow[]>(from, 'storage/ls');
      const copy = storage?.hosts.find(({ host }) => host === `h${index + 1}`);
      const isCurrent = copy?.isInSync === true && copy.isAlive && copy.epoch === storage?.epoch;
      if (isCurrent !== isInSync) throw new Error(JSON.stringify(storage));
      return true;
    }, patiently);
  }

  async moveHome(): Promise<void> {
    if ((await this.holders()).join() !== `${h1}`) {
      await this.waitInSync(h1);
      await eventually(
        () => this.cluster.json(h1, ['lease', 'switch', 'shop', '--to', 'h1', '--yes']),
        patiently,
      );
    }
    await this.waitInSync(h2);
  }

  /** Returns how often each guard has synced its state to disk. */
  async guardSyncs(): Promise<number[]> {
    const statuses = await Promise.all([h1, h2, h3].map((one) => this.cluster.leaseStatus(one)));
    return statuses.map(({ counters }) => counters['syncs'] ?? NaN);
  }

  /** Cuts the standby's power, and writes until its replica is well beyond the allowed lag. */
  async outdateStandby(): Promise<void> {
    await this.cluster.bed.host(h2).powerCut();
    const sinceMs = Date.now();
    const isOutdated = (): boolean =>
      this.#loop?.inserts().some(({ isOk, atMs }) => isOk && atMs > sinceMs + 13_000) === true;
    await eventually(isOutdated, patiently);
  }

  /** Waits until the service is reported as down with advice to force a takeover, and returns that command. */
  async waitForAdvice(from: number): Promise<{ cause: string; command: string[] }> {
    const found = await eventually(async () => {
      const [service] = await this.cluster.ask<ServiceRow[]>(from, 'service/ls');
      const command = /`trellis (lease force-active [^`]+)`/.exec(service?.todo ?? '')?.[1];
      // Until a starting standby has reported its replica, the advice is to wait for it.
      if (command === undefined || command.includes('--empty'))
        throw new Error(JSON.stringify(service));
      return { cause: service?.cause ?? '', command: command.split(' ') };
    }, patiently);
    expect((await this.cluster.ask<StatusAnswer>(from, 'cluster/status')).ok).toBe(false);
    return found;
  }

  /** Runs a command that must be refused, and returns its message. */
  async refusal(index: number, args: readonly string[]): Promise<string> {
    const result: CliResult = await this.cluster.trellis(index, args);
    expect(result.code, `${args.join(' ')}: ${result.stdout}${result.stderr}`).not.toBe(0);
    return result.stdout + result.stderr;
  }
}

/** With the standby off, the primary refuses to give up the storage, and keeps it after losing its role. */
export async function primaryWaitsForStandby(database: DatabaseCluster): Promise<void> {
  const { cluster } = database;
  await database.outdateStandby();
  for (const args of [
    ['lease', 'release', 'shop', '--yes'],
    ['lease', 'yield'],
  ])
    expect(await database.refusal(h1, args)).toContain('no standby can receive the last writes');
  expect(await database.refusal(h1, ['leave', '--yes'])).toContain('shop');
  await cluster.json(h1, ['role', 'stop', 'main', '--host', 'h1', '--yes']);
  await eventually(
    async () => {
      const { stdout } = await cluster.trellis(h1, ['findings']);
      if (!stdout.includes('shop stays on h1 until')) throw new Error(stdout);
      return true;
    },
    { ...patiently, everyMs: 2_000 },
  );
  await database.write();
  expect(await database.holders()).toEqual([h1]);

  await cluster.powerOn(h2);
  await database.waitHolder(h2);
  expect(await database.lostRows()).toEqual([]);
  await cluster.json(h1, ['role', 'start', 'main', '--host', 'h1']);
  await database.moveHome();
}

/** A standby that was off does not take over from a dead primary, even if no daemon remembers the primary's status. */
export async function outdatedStandbyWaits(database: DatabaseCluster): Promise<void> {
  const { cluster } = database;
  await database.outdateStandby();
  await cluster.bed.host(h1).powerCut();
  await cluster.signalDaemon(h3, 'KILL');
  await cluster.startDaemon(h3);
  await cluster.login(h3);
  await cluster.powerOn(h2);
  const { cause, command } = await database.waitForAdvice(h2);
  expect(cause).toMatch(
    /waiting for h1.* replica is on h[23]: a replica at epoch \d+, last updated at/,
  );
  expect(command.slice(0, 4)).toEqual(['lease', 'force-active', 'shop', '--host']);
  // A standby first waits for the last primary to boot. It must still stay away once that wait is over.
  await eventually(async () => {
    const lease = (await cluster.leaseStatus(h2)).leases.find(
      ({ title }) => title === 'storage shop',
    );
    return lease?.why.includes('no in-sync replica');
  }, patiently);
  expect(await database.holders()).toEqual([]);

  await cluster.powerOn(h1);
  await database.waitHolder(h1);
  expect(await database.lostRows()).toEqual([]);
  await database.waitInSync(h2);
}
