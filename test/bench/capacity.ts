/** Measures how fast instances and rented hosts follow the load on a development cluster. */
import { eventually } from '../await.ts';
import { DevCluster, patiently, shopFile } from '../testbed/dev-cluster.ts';
import { webImage } from '../testbed/image.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';
import type { BenchGroup } from './context.ts';
import { figureOf, isWithin } from './row.ts';

export const capacityBenches: BenchGroup = {
  ids: ['scale-up', 'rent-create', 'rent-serve', 'scale-down'],
  async run(context) {
    const cluster = await DevCluster.up();
    try {
      const host = cluster.bed.host(0);
      const report = (id: string, value: number, most: number, note = '') =>
        context.report(id, {
          ours: figureOf([value]),
          peers: {},
          ok: isWithin(figureOf([value]), most),
          note,
        });
      const timeOf = (check: () => unknown) =>
        eventually(check, patiently).then(() => Date.now() / 1_000);
      const traffic = () =>
        requestLoop(host, {
          url: 'http://127.0.0.1:8080/',
          everyMs: 8,
          timeoutMs: longTimeoutMs,
          requestsMax: 100_000,
        });
      const serving = async (count: number) =>
        (await cluster.ps(0, 'shop')).filter(({ state }) => state === 'running').length >= count;
      await webImage(host, 'demo/base:1', 'shop');
      await host.mustExec(
        'docker run --name pad demo/base:1 sh -c "head -c 100000000 /dev/urandom >/pad" && docker commit -c \'CMD ["/bin/serve"]\' pad demo/shop:1',
        { timeoutMs: 120_000 },
      );
      const file = shopFile(150);
      await cluster.mustApply(0, file.replace('perHost: { max: 1 }', 'perHost: { max: 2 }'), [
        '--yes',
        '--wait',
      ]);
      const [steady, peak] = [await traffic(), await traffic()];
      const doubled = Date.now() / 1_000;
      report('scale-up', (await timeOf(() => serving(2))) - doubled, 90);
      await cluster.mustApply(0, file, ['--yes']);
      const unplaced = Date.now() / 1_000;
      report('rent-create', (await timeOf(() => cluster.machines().length > 0)) - unplaced, 45);
      const joined = await timeOf(async () => (await cluster.hosts(0)).length > 1);
      report('rent-serve', (await timeOf(() => serving(2))) - joined, 20);
      await peak.stop();
      const shrinkingMs = Date.now();
      await timeOf(() => cluster.machines().length === 0);
      const samples = (await steady.stop()).samples.filter(({ atMs }) => atMs >= shrinkingMs);
      report(
        'scale-down',
        samples.filter(({ isOk }) => !isOk).length,
        0,
        `${samples.length} requests`,
      );
    } finally {
      await cluster.destroy();
    }
  },
};
