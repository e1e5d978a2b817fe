/** Measures how fast a fork starts, and what a rehearsal or a fork costs production. */
import type { ForkAnswer } from '../../plugins/forks/answers.ts';
import { eventually, measureFor } from '../await.ts';
import { importImage } from '../testbed/debian-image.ts';
import { makeImage } from '../testbed/image.ts';
import * as orders from '../testbed/orders-project.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { hostRunning } from './engine-api.ts';
import { figureOf, isWithin } from './row.ts';

const wait = { withinMs: 600_000, everyMs: 200 };

export const forkBenches: BenchGroup = {
  ids: ['fork-start', 'fork-space', 'rehearsal-latency', 'fork-failover'],
  async run(context) {
    const groups = [
      [['fork-start', 'fork-space'], 2, measureStart],
      [['rehearsal-latency', 'fork-failover'], 3, measureProduction],
    ] as const;
    for (const [ids, hosts, measure] of groups) {
      if (!ids.some((id) => context.wants(id))) continue;
      const cluster = await BundleCluster.make(context, {
        hosts,
        engines: true,
        ownBundles: false,
        roles: ['main'],
      });
      try {
        await measure(context, cluster);
      } finally {
        await cluster.destroy();
      }
    }
  },
};

async function apply(
  cluster: BundleCluster,
  services: object,
  flags: readonly string[],
): Promise<boolean> {
  const host = cluster.bed.host(0);
  host.writeFile('/root/shop/compose.yaml', JSON.stringify({ services, volumes: { data: null } }));
  host.writeFile('/root/shop/.env', `DB_PASSWORD=${orders.ordersPassword}\n`);
  return (await cluster.trellis(0, ['apply', '-f', '/root/shop', ...flags], 600_000)).code === 0;
}

async function fork(cluster: BundleCluster, from: number): Promise<number> {
  const answer = await cluster.json<ForkAnswer>(from, ['project', 'fork', 'shop'], 600_000);
  return Number(answer.fork!.host.slice(1)) - 1;
}

async function measureStart(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const [primary, standby] = [cluster.bed.host(0), cluster.bed.host(1)];
  await makeImage(primary, 'demo/app:1');
  const app = {
    image: 'demo/app:1',
    command: ['httpd', '-f'],
    restart: 'always',
    volumes: ['data:/data'],
  };
  await apply(cluster, { app }, ['--init-on', 'h1', '--wait']);
  const usedBytes = async (): Promise<number> =>
    Number(
      await standby.mustExec(
        'cd /var/lib/trellis-pool/mnt && sync -f . && df -B1 --output=used . | tail -n 1',
      ),
    );
  const measure = async (files: number) => {
    for (let file = 0; file < files; file++)
      await primary.mustExec(
        `cd /srv/trellis/shop/volumes/data; [ -e ${file} ] || dd if=/dev/zero of=${file} bs=1MB count=100 conv=fsync`,
      );
    await eventually(async () => (await usedBytes()) > files * 1e8, wait);
    await measureFor(5_000);
    const [seconds, percent]: [number[], number[]] = [[], []];
    while (seconds.length < context.pick(5, 3)) {
      const [before, startedMs] = [await usedBytes(), Date.now()];
      if ((await fork(cluster, 0)) !== 1) throw new Error('the fork does not run on the standby');
      const at = await standby.mustExec(
        "docker inspect -f '{{.State.StartedAt}}' $(docker ps -q -f name=fork)",
      );
      seconds.push((Date.parse(at.trim()) - startedMs) / 1_000);
      percent.push((100 * Math.max(0, (await usedBytes()) - before)) / (files * 1e8));
      await cluster.json(0, ['project', 'fork', 'shop', '--rm', 'fork']);
    }
    return { seconds: figureOf(seconds), percent: figureOf(percent) };
  };
  const [small, large] = [await measure(1), await measure(100)];
  for (const [id, key, limit] of [
    ['fork-start', 'seconds', 5],
    ['fork-space', 'percent', 1],
  ] as const)
    context.report(id, {
      ours: large[key],
      peers: { '100 MB': small[key] },
      ok: isWithin(large[key], limit) && isWithin(small[key], limit),
    });
}

async function measureProduction(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const { bed } = cluster;
  const hosts = [...bed.hosts];
  await cluster.waitVoters(3);
  const client = await bed.grow({ engine: false, hasTrellis: false });
  await importImage(hosts[0]!, postgresImage, 'postgres:15');
  await apply(cluster, orders.ordersServices(orders.firstMigration), ['--init-on', 'h1', '--wait']);
  await hosts[0]!.mustExec(`trellis exec shop-db -- ${orders.pgbenchInit}`, { timeoutMs: 600_000 });
  await hosts[0]!.mustExec(`${orders.postgresClient('psql', hosts[0]!)} -c CHECKPOINT`, {
    timeoutMs: 600_000,
  });
  const untilProtected = (index: number) =>
    eventually(
      async () => (await cluster.trellis(index, ['status'])).stdout.includes('1 protected'),
      wait,
    );
  await measureFor(10_000);
  await untilProtected(0);

  // The migration reads and sorts the whole table before it fails.
  const failing = orders.ordersServices('CREATE UNIQUE INDEX ON pgbench_accounts (bid)');
  const [during, without]: [number[], number[]] = [[], []];
  for (let round = 0; round < context.pick(4, 2); round++) {
    const startedMs = performance.now();
    const rehearsed = await orders.underPgbench(client, hosts[0]!, () =>
      apply(cluster, failing, ['--rehearse']),
    );
    if (rehearsed.result) throw new Error('the rehearsal has passed');
    const tookMs = performance.now() - startedMs;
    during.push(...rehearsed.latencies);
    without.push(
      ...(await orders.underPgbench(client, hosts[0]!, () => measureFor(tookMs))).latencies,
    );
  }
  const peers = { 'without a rehearsal': figureOf(without) };
  context.report('rehearsal-latency', { ours: figureOf(during), peers, ok: true });

  const failOver = async (withFork: boolean): Promise<number> => {
    const lost = await hostRunning(hosts, '-shop-db-');
    const others = hosts.filter(({ index }) => index !== lost);
    await cluster.login(others[0]!.index);
    await untilProtected(others[0]!.index);
    // Both standbys run one, because either may take over.
    const command = (...words: string[]) =>
      cluster.json(others[0]!.index, ['project', 'fork', 'shop', ...words], 600_000);
    for (const { name } of withFork ? others : [])
      await command('--on', name, '--as', name, '--service', 'db');
    const probes = others.map(
      (host) => `${orders.postgresClient('psql', host)} -c 'INSERT INTO orders VALUES (1)'`,
    );
    const startedMs = performance.now();
    await hosts[lost]!.powerCut();
    await eventually(async () => (await client.exec(probes.join(' || '))).code === 0, {
      ...wait,
      everyMs: 50,
    });
    const seconds = (performance.now() - startedMs) / 1_000;
    for (const { name } of withFork ? others : []) await command('--rm', name);
    await cluster.powerOn(lost);
    await cluster.waitReady(3);
    return seconds;
  };
  const [forked, plain]: [number[], number[]] = [[], []];
  // The first failover has the writes of pgbench to recover.
  await failOver(false);
  while (forked.length < context.pick(5, 2)) {
    forked.push(await failOver(true));
    plain.push(await failOver(false));
  }
  const [ours, peer] = [figureOf(forked), figureOf(plain)];
  context.report('fork-failover', {
    ours,
    peers: { 'without a fork': peer },
    ok: isWithin(ours, 1.1 * peer.median!),
  });
}
