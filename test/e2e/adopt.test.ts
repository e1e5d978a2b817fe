/** Moves a project with Traefik and a large database in under writes, through a failover, and out again. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { startShop } from '../testbed/compose-shop.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';

const patience = { withinMs: 120_000, everyMs: 1_000 };
let cluster: TestCluster;
let shop: Awaited<ReturnType<typeof startShop>>;

const on = (index: number, line: string) =>
  cluster.bed.host(index).mustExec(line, { timeoutMs: 400_000 });

async function lostWrites(
  index: number,
  exec: string,
  more: readonly string[] = [],
): Promise<string[]> {
  const wanted = [...shop.acknowledged().map(({ id }) => id), ...more];
  const stored = await eventually(() => on(index, `${exec} psql -XAtc 'TABLE orders'`), patience);
  return wanted.filter((id) => !stored.split('\n').includes(id));
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, engines: true, daemonEnv: relaxedTimeouts });
  shop = await startShop(cluster.bed.host(0));
}, 900_000);

afterAll(() => cluster?.destroy());

describe('a project of Docker Compose', { timeout: 600_000 }, () => {
  test('moves in without losing a write, and its files then change nothing', async () => {
    await shop.outageOf('trellis adopt shop --yes');
    await shop.writer.signal('TERM');
    expect(await shop.run('docker compose ps -q')).toBe('');
    expect(await lostWrites(0, 'trellis exec web --')).toEqual([]);
    expect(JSON.parse(await on(0, 'cd /root/shop; trellis apply --json'))).toMatchObject({
      changed: 0,
    });
  });

  test('answers under the same domain after two hosts have joined and the first has lost power', async () => {
    for (const index of [1, 2]) {
      await cluster.bed.grow({ engine: true });
      await cluster.join(index, ['main']);
    }
    await cluster.waitVoters(3);
    await eventually(
      async () => {
        const [storage] = await cluster.ask<StorageRow[]>(0, 'storage/ls');
        expect(
          storage!.hosts.filter((one) => one.state === 'replica' && one.isInSync),
        ).toHaveLength(2);
        return true;
      },
      { ...patience, withinMs: 480_000 },
    );
    await shop.run('trellis apply --wait');
    await cluster.bed.host(0).powerCut();
    await cluster.login(1);
    await eventually(
      () => on(1, "curl -fsm 5 -H 'Host: shop.test' 127.0.0.1/999999 && echo stored"),
      patience,
    );
    expect(await lostWrites(1, 'trellis exec web --')).toEqual([]);
  });

  test('moves out to a directory that Docker Compose runs with all the data', async () => {
    const { host } = (await cluster.ps(1, 'shop-db')).find(
      ({ state, host: name }) => state === 'running' && name !== 'h1',
    )!;
    const index = Number(host.slice(1)) - 1;
    await cluster.login(2);
    await expect(on(3 - index, 'trellis eject shop /root/out --yes')).rejects.toThrow(
      `is on ${host}`,
    );
    await on(index, 'trellis eject shop /root/out --yes');
    await installCompose(cluster.bed.host(index));
    await on(index, 'cd /root/out; docker compose up -d');
    const exec = 'cd /root/out; docker compose exec -T web';
    expect(await lostWrites(index, exec, ['999999'])).toEqual([]);
    // The scan verifies the checksum of every page.
    expect(await on(index, `${exec} psql -XAtc 'SELECT count(filler) FROM pgbench_accounts'`)).toBe(
      '13500000\n',
    );
    await on(index, 'trellis project start shop --yes');
    await eventually(
      async () => (await cluster.trellis(index, ['status'])).stdout.includes('runs under both'),
      patience,
    );
  });
});
