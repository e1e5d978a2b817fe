/** Compares the failover and the planned move of PostgreSQL, and the CPU time of idle hosts, with the last release. */
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { measureFor } from '../await.ts';
import { layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import { makeImage } from '../testbed/image.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { cpuSecondsOf } from './cpu-time.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';
import { databaseHosts, move, powerCut, prepare, start, type Server } from './storage-database.ts';

interface Database {
  readonly cluster: BundleCluster;
  readonly server: Server;
}

const measurements: Readonly<Record<string, (database: Database) => Promise<number>>> = {
  'release-move': ({ cluster, server }) => move(cluster, server),
  'release-failover': async ({ cluster, server }) =>
    (await powerCut(cluster, server, 10_000)).outage,
  'release-lost': async ({ cluster, server }) => (await powerCut(cluster, server, 5_000)).lost,
};

export const storageReleasesFamily: BenchGroup = {
  ids: [...Object.keys(measurements), 'release-idle'],
  run: async (context) => {
    const clusters: BundleCluster[] = [];
    const database = async (release: { readonly command?: string }): Promise<Database> => {
      const cluster = await BundleCluster.make(context, { ...databaseHosts, ...release });
      clusters.push(cluster);
      await prepare(cluster);
      return { cluster, server: await start(cluster, 'snapshots', 5442) };
    };
    try {
      const [ours, last] = [await database({}), await database(await lastRelease(context))];
      for (const [id, measure] of Object.entries(measurements)) {
        if (!context.wants(id)) continue;
        const [now, before]: [number[], number[]] = [[], []];
        for (let round = 0; round < context.pick(9, 5); round++) {
          now.push(await measure(ours));
          before.push(await measure(last));
          context.say(`${id}: ${now.at(-1)} s, and ${before.at(-1)} s with the last release`);
        }
        context.report(id, {
          ours: figureOf(now),
          peers: { 'the last release': figureOf(before) },
          ok: isWithin(figureOf(now), 1.1 * (figureOf(before).median ?? 0)),
        });
      }
      if (context.wants('release-idle')) await measureIdle(context, ours.cluster, last.cluster);
    } finally {
      for (const cluster of clusters) await cluster.destroy();
    }
  },
};

const idleProjects = 10;
const idleWindowMs = 60_000;

/** Measures both clusters in the same minutes. Docker's time counts too, because Trellis causes it. */
async function measureIdle(
  context: BenchContext,
  ours: BundleCluster,
  last: BundleCluster,
): Promise<void> {
  for (const cluster of [ours, last]) await addIdleProjects(cluster);
  await measureFor(idleWindowMs);
  const seconds = ({ bed }: BundleCluster): number => {
    const { own, docker } = cpuSecondsOf(bed.hosts);
    return (own + docker) / bed.hosts.length;
  };
  const [now, before]: [number[], number[]] = [[], []];
  for (let round = 0; round < context.pick(5, 3); round++) {
    const [oursFrom, lastFrom] = [seconds(ours), seconds(last)];
    await measureFor(idleWindowMs);
    now.push(((seconds(ours) - oursFrom) * 100_000) / idleWindowMs);
    before.push(((seconds(last) - lastFrom) * 100_000) / idleWindowMs);
  }
  context.report('release-idle', {
    ours: figureOf(now),
    peers: { 'the last release': figureOf(before) },
    ok: isWithin(figureOf(now), 1.1 * (figureOf(before).median ?? 0)),
  });
}

async function addIdleProjects(cluster: BundleCluster): Promise<void> {
  const host = cluster.bed.host(0);
  await cluster.login(0);
  await makeImage(host, 'demo/idle:1');
  for (let number = 1; number <= idleProjects; number++) {
    const service = `{ image: 'demo/idle:1', volumes: ['data:/data'], ports: ['${9_000 + number}:80'] }`;
    const file = `/root/idle${number}/compose.yaml`;
    host.writeFile(file, `services: { app: ${service} }\nvolumes: { data: }\n`);
    await cluster.json(0, ['apply', '-f', file, '--role', 'db', '--wait', '--watch', '0s']);
  }
}

export async function lastRelease(context: BenchContext): Promise<{ readonly command: string }> {
  const dir = join(await context.dir(), 'last-release');
  await mkdir(dir);
  await chmod(await context.dir(), 0o755);
  await layOutCommit(releasedCommits().at(-1) as string, dir, '0.0.1-last');
  return { command: join(dir, 'bin/trellis') };
}
