/**
 * Measures how long public Compose projects take to become healthy, with Trellis on three hosts and with Docker Compose
 * on a separate host. The two alternate for each project, so that both see a similar machine load.
 */
import { performance } from 'node:perf_hooks';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { dockerCompose } from '../testbed/docker-compose.ts';
import {
  availableOf,
  copyProjects,
  projectLocation,
  prepareEngine,
  projectNames,
  type ProjectName,
} from '../testbed/public-projects.ts';
import {
  withNote,
  watchLoad,
  type BenchContext,
  type Measured,
  type BenchGroup,
} from './context.ts';
import { BundleCluster } from './daemons.ts';
import { untilCreatedOnAll, untilRunning } from './engine-api.ts';
import { figureOf } from './row.ts';

const id = 'compose-apply';
const budgetTimes = 1.15;
const quick: readonly ProjectName[] = ['umami', 'nextcloud', 'penpot'];
const upMsMax = 300_000;

export const composeFamily: BenchGroup = {
  ids: [id],
  run: async (context) => {
    const names = availableOf(context.pick(projectNames, quick));
    context.say(`${names.length} public Compose projects`);
    const options = { hosts: 3, engines: true, ownBundles: false };
    const cluster = await BundleCluster.make(context, options);
    try {
      const peer = await cluster.bed.grow({ engine: true, hasTrellis: false });
      for (const host of cluster.bed.hosts) await prepareEngine(host, names);
      for (const host of [cluster.bed.host(0), peer]) await copyProjects(host, names);
      const { result, load } = await watchLoad(() => measure(context, { cluster, peer, names }));
      context.report(id, withNote(result, load.words));
    } finally {
      await cluster.destroy();
    }
  },
};

interface Parts {
  readonly cluster: BundleCluster;
  readonly peer: LocalHost;
  readonly names: readonly ProjectName[];
}

async function measure(context: BenchContext, { cluster, peer, names }: Parts): Promise<Measured> {
  const compose = await dockerCompose();
  const seconds = { ours: [] as number[], theirs: [] as number[], ready: [] as number[] };
  const hosts = cluster.bed.hosts.slice(0, 3);
  const each: string[] = [];
  for (const name of names) {
    const { cd, flags } = projectLocation(name);
    // Docker Compose returns as soon as everything is healthy. Without `--watch 0s`, Trellis would keep monitoring for
    // another 5 s.
    const ours = await timed(
      cluster.bed.host(0),
      `${cd} && trellis apply ${flags} --wait --watch 0s`,
    );
    const upMs = performance.now();
    // Let the other hosts finish before Docker Compose is measured.
    await untilCreatedOnAll(hosts, `-${name}-`, upMsMax);
    seconds.ready.push((performance.now() - upMs) / 1_000);
    await cluster.json(0, ['down', name, '--yes']);
    await untilRunning(hosts, `-${name}-`, 0, 120_000);
    const command = `${cd} && ${compose} ${flags}`;
    const theirs = await timed(peer, `${command} up -d --wait --pull never`, jobExitedPattern);
    await peer.mustExec(`${command} down -v -t 1`, { timeoutMs: 120_000 });
    seconds.ours.push(ours);
    seconds.theirs.push(theirs);
    each.push(`${name} ${ours.toFixed(1)} and ${theirs.toFixed(1)}`);
    context.say(each.at(-1) ?? '');
  }
  const [ours, theirs] = [sum(seconds.ours), sum(seconds.theirs)];
  return {
    ours: figureOf([ours]),
    peers: { 'docker compose up --wait': figureOf([theirs]) },
    ok: ours <= budgetTimes * theirs,
    note: `small mock images, which Trellis must first distribute and Docker Compose already has; seconds per project (Trellis and Docker Compose): ${each.join(', ')}; the other hosts were ready to take over at most ${Math.max(...seconds.ready).toFixed(1)} s later`,
  };
}

/**
 * Matches the failure that `docker compose up --wait` reports for a job that exited successfully while all other
 * services are healthy.
 */
const jobExitedPattern = /exited \(0\)/;

async function timed(host: LocalHost, command: string, allowedFailure?: RegExp): Promise<number> {
  const start = performance.now();
  const { code, stdout, stderr } = await host.exec(command, { timeoutMs: upMsMax });
  const output = `${stdout}${stderr}`;
  if (code !== 0 && allowedFailure?.test(output) !== true)
    throw new Error(`${command}: exit ${code}: ${output.slice(-500)}`);
  return (performance.now() - start) / 1_000;
}

const sum = (all: readonly number[]): number => all.reduce((total, one) => total + one, 0);
