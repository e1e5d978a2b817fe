/** Compares the failover and the planned move of PostgreSQL with those of the last release, in alternating rounds. */
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import type { BenchContext, BenchGroup } from './context.ts';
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
};

export const storageReleasesFamily: BenchGroup = {
  ids: Object.keys(measurements),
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
    } finally {
      for (const cluster of clusters) await cluster.destroy();
    }
  },
};

async function lastRelease(context: BenchContext): Promise<{ readonly command: string }> {
  const dir = join(await context.dir(), 'last-release');
  await mkdir(dir);
  await chmod(await context.dir(), 0o755);
  await layOutCommit(releasedCommits().at(-1) as string, dir, '0.0.1-last');
  return { command: join(dir, 'bin/trellis') };
}
