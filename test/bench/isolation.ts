/**
 * Compares the requests within a project and through its site with the last release, which does not isolate projects. Each
 * release has one host with ten other projects, and both are measured at once on one core, so that they get equal
 * shares of it and suffer the same noise.
 */
import { eventually } from '../await.ts';
import { makeImage } from '../testbed/image.ts';
import { siteImage } from '../testbed/site-image.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, formatRange } from './row.ts';
import { lastRelease } from './storage-releases.ts';

const otherProjects = 10;
const percentMin = 95;
const inClient = 'docker exec $(docker ps -qf label=trellis.service=shop-client)';
const wrk = 'taskset 1 wrk -t1 -c16 -d3s';

/** `shop-web` is the service's address, which clients on other hosts use too. */
const paths: Readonly<Record<string, (options: string) => string>> = {
  'by its name in the file': (options) => `${inClient} ${wrk} ${options} http://web:80/`,
  'by its service address': (options) => `${inClient} ${wrk} ${options} http://shop-web:80/`,
  'through its site': (options) => `${wrk} ${options} -H 'Host: shop.test' http://127.0.0.1/`,
};
const connections = { 'keep-alive': '', 'new connections': "-H 'Connection: close'" };

export const isolationBenches: BenchGroup = {
  ids: ['isolation-rps'],
  run: async (context) => {
    const clusters: BundleCluster[] = [];
    try {
      for (const release of [{}, await lastRelease(context)]) {
        const options = { hosts: 1, engines: true, ownBundles: false, roles: ['main', 'lb'] };
        clusters.push(await BundleCluster.make(context, { ...options, ...release }));
        await deployProjects(clusters.at(-1)!);
      }
      await compare(context, clusters[0]!, clusters[1]!);
    } finally {
      for (const cluster of clusters) await cluster.destroy();
    }
  },
};

async function deployProjects(cluster: BundleCluster): Promise<void> {
  const host = cluster.bed.host(0);
  await siteImage(host, 'demo/web:1', { version: '1' });
  await makeImage(host, 'demo/wrk:1', { programs: ['/usr/bin/wrk'] });
  const web = { image: 'demo/web:1', restart: 'always' };
  const deploy = async (name: string, services: object): Promise<void> => {
    const file = `/root/${name}/compose.yaml`;
    host.writeFile(file, JSON.stringify({ services }));
    await cluster.json(0, ['apply', '-f', file, '--role', 'main', '--wait', '--watch', '0s']);
  };
  for (let number = 1; number <= otherProjects; number++) await deploy(`other${number}`, { web });
  await deploy('shop', { web, client: { image: 'demo/wrk:1', restart: 'always' } });
  await cluster.json(0, [
    'site',
    'add',
    'shop.test',
    '--service',
    'shop-web',
    '--tls',
    'off',
    '--yes',
  ]);
  await eventually(() => host.mustExec("curl -fsS -H 'Host: shop.test' http://127.0.0.1/"), {
    withinMs: 30_000,
  });
  await host.mustExec("pgrep -x 'site-server|haproxy' | xargs -n 1 taskset -ap 1");
}

async function compare(
  context: BenchContext,
  ours: BundleCluster,
  last: BundleCluster,
): Promise<void> {
  const results = [];
  for (const [path, commandOf] of Object.entries(paths))
    for (const [kind, options] of Object.entries(connections)) {
      const percents: number[] = [];
      for (let round = 0; round < context.pick(7, 3); round++) {
        const [now, before] = await Promise.all(
          [ours, last].map((cluster) => requestsPerSecond(cluster, commandOf(options))),
        );
        percents.push((100 * now!) / before!);
      }
      const figure = figureOf(percents);
      results.push({ figure, text: `${path}, ${kind}: ${formatRange(figure)} %` });
      context.say(results.at(-1)!.text);
    }
  const [worst] = results.map(({ figure }) => figure).toSorted((a, b) => a.median! - b.median!);
  const note = `the worst of six cases; ${results.map(({ text }) => text).join('; ')}`;
  context.report('isolation-rps', { ours: worst!, ok: worst!.median! >= percentMin, note });
}

async function requestsPerSecond({ bed }: BundleCluster, command: string): Promise<number> {
  // Closed connections would otherwise fill the table.
  const output = await bed.host(0).mustExec(`conntrack -F 2>/dev/null; ${command}`);
  const rate = Number(/Requests\/sec:\s+([\d.]+)/.exec(output)?.[1]);
  if (!(rate > 0) || output.includes('Non-2xx')) throw new Error(`wrk failed: ${output}`);
  return rate;
}
