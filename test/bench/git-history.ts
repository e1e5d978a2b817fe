/** Compares a daemon's memory and start time after many deployments from Git with those of the last release. */
import { createHash } from 'node:crypto';
import { makeClient } from '../../daemon/cli/client.ts';
import type { NewToken } from '../../plugins/tokens/commands.ts';
import { measureFor } from '../await.ts';
import { forgeLogin, startForge } from '../testbed/forge.ts';
import { makeImage } from '../testbed/image.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster, processUsage, untilReady } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';
import { lastRelease } from './storage-releases.ts';

export const gitHistory: BenchGroup = {
  ids: ['git-1000-memory', 'git-1000-start'],
  run: async (context) => {
    const clusters: BundleCluster[] = [];
    try {
      for (const release of [{}, await lastRelease(context)])
        clusters.push(
          await BundleCluster.make(context, {
            hosts: 1,
            engines: true,
            ownBundles: false,
            ...release,
          }),
        );
      await Promise.all(clusters.map((one, index) => deployOften(context, one, index === 0)));
      const [memory, start]: number[][][] = [
        [[], []],
        [[], []],
      ];
      for (let round = 0; round < 5; round++) {
        for (const [index, cluster] of clusters.entries())
          start![index]!.push(await restart(cluster));
        await measureFor(15_000);
        for (const [index, cluster] of clusters.entries())
          memory![index]!.push(
            (await processUsage(cluster.bed.host(0), cluster.daemon(0).pid)).anonymousMegabytes,
          );
      }
      for (const [id, samples] of [
        ['git-1000-memory', memory!],
        ['git-1000-start', start!],
      ] as const) {
        const [ours, last] = [figureOf(samples[0]!), figureOf(samples[1]!)];
        context.report(id, {
          ours,
          peers: { 'the last release': last },
          ok: isWithin(ours, 1.1 * last.median!),
        });
      }
    } finally {
      for (const cluster of clusters) await cluster.destroy();
    }
  },
};

async function restart(cluster: BundleCluster): Promise<number> {
  await cluster.stopDaemon(0);
  const startMs = performance.now();
  await Promise.all([cluster.launch(0), untilReady(cluster.socket(0), 120_000)]);
  return performance.now() - startMs;
}

/** After one real deployment, makes the calls of the others with the repository's token, on a stopped project. */
async function deployOften(
  context: BenchContext,
  cluster: BundleCluster,
  hasLogs: boolean,
): Promise<void> {
  const [forge, project] = [await startForge(cluster.bed), 'shop'];
  await makeImage(cluster.bed.host(0), `${forge.registry}/web:1`);
  await cluster.bed.host(0).mustExec(`docker push ${forge.registry}/web:1`);
  const compose = `services: { web: { image: '${forge.registry}/web:1', environment: { BUILD: first-build } } }`;
  await forge.push(project, { 'compose.yaml': compose });
  await cluster.json(0, ['role', 'add', 'web', '--host', 'h1']);
  const source = {
    url: forge.httpUrl(project),
    credentials: forgeLogin,
    intervalMs: 86_400_000,
    role: 'web',
  };
  await cluster.ask(0, 'git/add', { project, ...source }, 300_000);
  await cluster.json(0, ['project', 'stop', project, '--wait', '--yes']);
  await cluster.json(0, ['token', 'rm', 'git-prod-shop', '--yes']);
  const { token } = await cluster.json<NewToken>(0, [
    'token',
    'create',
    'git-prod-shop',
    '--project',
    project,
  ]);
  const client = makeClient(cluster.socket(0), undefined, undefined, token);
  const file = JSON.stringify(
    await cluster.ask(0, 'desired/export', { source: project, format: 'json' }),
  );
  for (let number = 1; number <= context.pick(1_000, 200); number++) {
    const commit = createHash('sha1').update(String(number)).digest('hex');
    const about = {
      commit,
      message: `Correct the total of order ${number}`,
      author: 'The shop team',
    };
    if (hasLogs) await client.call('project/log-build', { project, isNew: true, ...about });
    const text = file.replace('first-build', `build-${number}`);
    await client.call('desired/apply', {
      text,
      source: project,
      commit,
      overwrite: true,
      noPush: true,
    });
    await client.call('git/finish', { project, hash: commit });
    if (number % 100 === 0) context.say(`${number} deployments`);
  }
}
