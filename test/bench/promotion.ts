/** Measures a small promotion in a large configuration, on one real daemon. */
import type { PromoteAnswer } from '../../plugins/promotion/answers.ts';
import type { BenchGroup } from './context.ts';
import { BundleCluster, call } from './daemons.ts';
import { fill } from './document.ts';
import { figureOf } from './row.ts';

const fields = 50;
const secondsMax = 2;

export const promotionBenches: BenchGroup = {
  ids: ['promote-50'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, {
      hosts: 1,
      engines: false,
      ownBundles: true,
    });
    try {
      const socket = cluster.socket(0);
      await fill(cluster);
      const [own] = await call<{ name: string }[]>(socket, 'env/ls', {});
      await call(socket, 'env/create', { name: 'staging', before: own?.name });
      const [applies, promotions] = [[] as number[], [] as number[]];
      for (let round = 0; round <= context.pick(7, 3); round++) {
        const lines = Array.from(
          { length: fields },
          (_, n) => `  s${n}: { role: web, image: "demo/next:${round}" }`,
        );
        const text = `apiVersion: trellis/v1\nservices:\n${lines.join('\n')}\n`;
        const startMs = performance.now();
        await call(socket, 'desired/apply', { env: 'staging', text, source: 'next', noPush: true });
        const appliedMs = performance.now();
        const { fieldCount } = await call<PromoteAnswer>(socket, 'cluster/promote', {});
        if (fieldCount !== fields) throw new Error(`${fieldCount} fields were promoted`);
        // The first round also commits the first plan of all services.
        if (round === 0) continue;
        applies.push((appliedMs - startMs) / 1_000);
        promotions.push((performance.now() - appliedMs) / 1_000);
      }
      const ours = figureOf(promotions);
      context.report('promote-50', {
        ours,
        peers: { apply: figureOf(applies) },
        ok: ours.median! < secondsMax,
      });
    } finally {
      await cluster.destroy();
    }
  },
};
