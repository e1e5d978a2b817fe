/** Measures the outage of an adoption beside that of `docker compose restart`, as a writing client sees them. */
import { startShop } from '../testbed/compose-shop.ts';
import type { BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf } from './row.ts';

export const adoptBenches: BenchGroup = {
  ids: ['adopt-outage'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, {
      hosts: 1,
      engines: true,
      ownBundles: false,
    });
    try {
      const shop = await startShop(cluster.bed.host(0));
      const [adopted, restarted]: [number[], number[]] = [[], []];
      for (let round = 0; round < context.pick(3, 1); round++) {
        if (round > 0) await shop.outageOf('trellis adopt shop --undo --yes');
        restarted.push(await shop.outageOf('docker compose restart'));
        adopted.push(await shop.outageOf('trellis adopt shop --yes'));
      }
      const [ours, restart] = [figureOf(adopted), figureOf(restarted)];
      context.report('adopt-outage', {
        ours,
        peers: { 'docker compose restart': restart },
        ok: ours.median! - restart.median! <= 10,
      });
    } finally {
      await cluster.destroy();
    }
  },
};
