/** Measures `trellis upgrade --all` on three hosts with systemd, without the observation period. */
import { copyFileSync } from 'node:fs';
import { BundleVariants } from '../testbed/bundle-variants.ts';
import { CounterProject } from '../testbed/counter-project.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import type { BenchGroup } from './context.ts';
import { figureOf } from './row.ts';

const secondsMax = 60;

export const upgradeBenches: BenchGroup = {
  ids: ['upgrade-3'],
  run: async (context) => {
    const variants = await BundleVariants.build();
    let cluster: SystemdCluster | undefined;
    try {
      cluster = await SystemdCluster.install({ hosts: 3, bundle: await variants.make('1.0.0') });
      await cluster.waitVoters(3);
      const counter = await CounterProject.apply(cluster);
      const seconds: number[] = [];
      for (let round = 1; round <= context.pick(5, 2); round++) {
        const file = '/root/new.tar.gz';
        copyFileSync(await variants.make(`1.0.${round}`), `${cluster.host(0).rootPath}${file}`);
        await counter.settledPrimary();
        const startMs = performance.now();
        await cluster.json(0, ['upgrade', '--all', '--to', file, '--observe', '0', '--yes']);
        seconds.push((performance.now() - startMs) / 1_000);
      }
      context.report('upgrade-3', {
        ours: figureOf(seconds),
        ok: Math.max(...seconds) < secondsMax,
      });
    } finally {
      await cluster?.destroy();
      variants.remove();
    }
  },
};
