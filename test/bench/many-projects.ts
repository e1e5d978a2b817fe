/** Measures what 30 small projects with data cost three hosts, and then the same with the last release. */
import { measureFor } from '../await.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, isWithin, type Figure } from './row.ts';
import {
  costOf,
  deployProject,
  machineCpuSeconds,
  prepareHosts,
  stopWrites,
  failOver,
  type Cost,
  addRestingProjects,
  startWrites,
} from './small-projects.ts';
import { lastRelease } from './storage-releases.ts';

const projects = 30;
const roundMs = 30_000;
const hosts = { hosts: 3, engines: true, ownBundles: false, roles: ['main'] };

interface Results {
  readonly writing: readonly Cost[];
  readonly idle: readonly Cost[];
  readonly deploymentSeconds: readonly number[];
  readonly failoverSeconds: number;
}

const rows: Readonly<
  Record<string, readonly [limit: number, (results: Results) => readonly number[]]>
> = {
  'projects-own-cpu': [8, ({ writing }) => writing.map(({ ownCpu }) => ownCpu)],
  'projects-all-cpu': [20, ({ writing }) => writing.map(({ allCpu }) => allCpu)],
  'projects-written': [60, ({ writing }) => writing.map(({ gigabytesPerDay }) => gigabytesPerDay)],
  'projects-idle-cpu': [5, ({ idle }) => idle.map(({ allCpu }) => allCpu)],
  'projects-memory': [
    140,
    ({ writing }) => writing.map(({ anonymousMegabytes }) => anonymousMegabytes),
  ],
  'projects-deployment': [1.2, ({ deploymentSeconds }) => slowdownOf(deploymentSeconds)],
  'projects-failover': [4.1, ({ failoverSeconds }) => [failoverSeconds]],
};

export const manyProjectsBenches: BenchGroup = {
  ids: Object.keys(rows),
  async run(context) {
    const ours = await measure(context, {});
    const last = await measure(context, await lastRelease(context));
    for (const [id, [limit, samplesOf]] of Object.entries(rows)) {
      const [now, before] = [ours, last].map((one) => figureOf(samplesOf(one))) as [Figure, Figure];
      if (context.wants(id))
        context.report(id, {
          ours: now,
          peers: { 'the last release': before },
          ok: isWithin(now, limit),
        });
    }
  },
};

export const hundredProjectsBench: BenchGroup = {
  ids: ['projects-100'],
  async run(context) {
    const baseline = await baselineOf(context);
    const cluster = await BundleCluster.make(context, hosts);
    let deployed = 0;
    const costWith = async (count: number): Promise<number> => {
      await stopWrites(cluster);
      await addRestingProjects(cluster, { from: deployed + 1, to: count });
      deployed = count;
      await startWrites(cluster);
      await measureFor(roundMs);
      const cost = await costOf(cluster, roundMs, baseline);
      context.say(`${count} projects: ${JSON.stringify(cost)}`);
      return cost.allCpu / count;
    };
    try {
      await prepareHosts(cluster);
      const [few, many] = [await costWith(projects), await costWith(100)];
      const peers = { '30 projects': figureOf([few]) };
      context.report('projects-100', { ours: figureOf([many]), peers, ok: many <= few });
    } finally {
      await cluster.destroy();
    }
  },
};

async function baselineOf(context: BenchContext): Promise<number> {
  await context.bundle();
  const idleFrom = machineCpuSeconds();
  await measureFor(10_000);
  return (machineCpuSeconds() - idleFrom) / 10;
}

/** Compares the last three deployments with the three after the first, which also copies the image and creates the pools. */
function slowdownOf(seconds: readonly number[]): readonly number[] {
  const early = figureOf(seconds.slice(1, 4)).median ?? Number.NaN;
  return seconds.slice(-3).map((one) => one / early);
}

/** Only one cluster runs at a time, because the whole machine's CPU time is counted. */
async function measure(
  context: BenchContext,
  release: { readonly command?: string },
): Promise<Results> {
  const baseline = await baselineOf(context);
  const cluster = await BundleCluster.make(context, { ...hosts, ...release });
  const costs = async (): Promise<readonly Cost[]> => {
    await measureFor(roundMs / 2);
    const samples: Cost[] = [];
    while (samples.length < context.pick(4, 2))
      samples.push(await costOf(cluster, roundMs, baseline));
    return samples;
  };
  try {
    await prepareHosts(cluster);
    const deploymentSeconds: number[] = [];
    for (let number = 1; number <= projects; number++)
      deploymentSeconds.push(await deployProject(cluster, number));
    const writing = await costs();
    await stopWrites(cluster);
    const idle = await costs();
    context.say(`deployments: ${deploymentSeconds.map((one) => one.toFixed(1)).join(' ')}`);
    return { deploymentSeconds, writing, idle, failoverSeconds: await failOver(cluster, projects) };
  } finally {
    await cluster.destroy();
  }
}
