/** Measures what a write costs the primary as a cluster grows from three hosts to six, and the outage when a site is cut off. */
import { eventually, measureFor } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { siteNames, sites, ThreeSites, type SiteCut } from '../testbed/three-sites.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { cpuSecondsOf } from './cpu-time.ts';
import { figureOf, formatRange, isWithin } from './row.ts';

/** A round is as long as the period of the daemon's regular tasks. */
const [roundMs, settleMs] = [30_000, 3_000];
const ttlSeconds = 30;

export const threeSitesBenches: BenchGroup = {
  ids: ['growth-cpu', 'site-failover'],
  async run(context) {
    const cluster = await TestCluster.create({ hosts: 3, roles: [['main'], ['main'], ['main']] });
    try {
      await measure(context, cluster, await ThreeSites.around(cluster));
    } finally {
      await cluster.destroy();
    }
  },
};

async function measure(
  context: BenchContext,
  cluster: TestCluster,
  shop: ThreeSites,
): Promise<void> {
  const apply = ['apply', '-f', '/root/shop/compose.yaml', '--wait', '--yes'];
  await shop.server.manageRecords();
  await cluster.json(0, apply, 300_000);
  await shop.startClient();
  const cpuPerWrite = async (copies: number, rounds = context.pick(5, 3)): Promise<number[]> => {
    await eventually(async () => (await shop.copies()).length === copies, {
      withinMs: 240_000,
      everyMs: 2_000,
    });
    const samples: number[] = [];
    // The first round is not measured, because the hosts still prepare their containers.
    await measureFor(roundMs);
    while (samples.length < rounds) samples.push(await cpuMsPerWrite(shop));
    return samples;
  };
  const onThree = figureOf(await cpuPerWrite(3));
  for (const index of [...sites.east, ...sites.west]) await cluster.admit(index, ['main']);
  await cluster.waitReady(6, [0]);
  for (const site of siteNames)
    for (const index of sites[site])
      await cluster.json(0, ['host', 'set', `h${index + 1}`, `dc=${site}`]);
  await shop.untilSpread();
  const onSix = figureOf(await cpuPerWrite(3));
  if (context.wants('site-failover')) await measureCuts(context, shop);
  if (!context.wants('growth-cpu')) return;
  cluster.bed.host(0).writeFile('/root/shop/all.yaml', 'x-trellis: { copies: all }\nservices: {}');
  await cluster.json(0, [...apply, '-f', '/root/shop/all.yaml'], 300_000);
  context.report('growth-cpu', {
    ours: onSix,
    peers: {
      'three hosts': onThree,
      'six copies': figureOf(await cpuPerWrite(6, context.pick(3, 1))),
    },
    ok: onSix.min !== 0 && isWithin(onSix, 1.1 * (onThree.median ?? 0)),
  });
}

/** Subtracts what the primary uses in the same time without writes. */
async function cpuMsPerWrite(shop: ThreeSites): Promise<number> {
  const primary = (await shop.copies()).slice(0, 1);
  const cpuMs = async (): Promise<number> => {
    const { own } = cpuSecondsOf(primary);
    await measureFor(roundMs);
    return 1_000 * (cpuSecondsOf(primary).own - own);
  };
  const idleMs = await shop.withoutWrites(() => measureFor(settleMs).then(cpuMs));
  const writes = shop.acknowledged().length;
  return ((await cpuMs()) - idleMs) / (shop.acknowledged().length - writes);
}

async function measureCuts(context: BenchContext, shop: ThreeSites): Promise<void> {
  const cuts: SiteCut[] = [];
  for (const site of siteNames) cuts.push(await shop.cut(site));
  const secondsOf = (key: keyof SiteCut) => figureOf(cuts.map((cut) => cut[key] / 1_000));
  context.report('site-failover', {
    ours: secondsOf('servedMs'),
    peers: { TTL: figureOf([ttlSeconds]) },
    ok: isWithin(secondsOf('servedMs'), ttlSeconds),
    note: `records changed after ${formatRange(secondsOf('recordsMs'))} s; ${formatRange(secondsOf('lostMs'))} s of writes lost`,
  });
}
