/** Measures the memory that a second environment adds to the idle daemons of the first. */
import { measureFor } from '../await.ts';
import type { BenchGroup } from './context.ts';
import { BundleCluster, processUsage } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';

const serviceCount = 50;
const services = Array.from(
  { length: serviceCount },
  (_, i) => `  s${i}: { role: web, image: demo/site:1 }`,
);
const file = `apiVersion: trellis/v1\nroles: { web: {} }\nservices:\n${services.join('\n')}\n`;

export const environmentFamily: BenchGroup = {
  ids: ['rss-second-env'],
  run: async (context) => {
    context.say('three hosts, and then a fourth in a second environment');
    const cluster = await BundleCluster.make(context, {
      hosts: 4,
      engines: false,
      ownBundles: false,
      roles: ['web'],
    });
    const idleMemory = async (): Promise<number[]> => {
      await measureFor(context.pick(90_000, 30_000));
      const uses = [0, 1, 2].map((index) =>
        processUsage(cluster.bed.host(index), cluster.daemon(index).pid),
      );
      return (await Promise.all(uses)).map((use) => use.anonymousMegabytes);
    };
    try {
      await cluster.json(3, ['leave', '--yes']);
      await cluster.mustApply(0, file, ['--no-push']);
      const before = await idleMemory();
      const { env } = await cluster.ask<{ env: string }>(0, 'cluster/info');
      await cluster.json(0, ['env', 'create', 'staging', '--before', env, '--empty']);
      await cluster.admit(3, ['web'], 0, 'staging');
      await cluster.mustApply(0, file, ['--no-push', '--env', 'staging']);
      const added = (await idleMemory()).map((after, index) => after - before[index]!);
      const ours = figureOf(added);
      const note = `anonymous memory, with ${serviceCount} services in each environment; the host that applied both grew by ${added[0]?.toFixed(1)} MB`;
      context.report('rss-second-env', { ours, ok: isWithin(ours, 10), note });
    } finally {
      await cluster.destroy();
    }
  },
};
