/** Measures a deployment by webhook beside `trellis apply` of the same change, and the cost of polling. */
import type { Webhook } from '../../plugins/git/answers.ts';
import { eventually } from '../await.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { webImage } from '../testbed/image.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { cpuSecondsOf } from './cpu-time.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf } from './row.ts';
import { setTimeout as pause } from 'node:timers/promises';

const patience = { withinMs: 120_000, everyMs: 500 };
const repositories = 20;
/** Polling is measured at a thirtieth of its default interval, so that it stands out from the noise. */
const [intervalMs, speedup, windowMs] = [10_000, 30, 40_000];

export const gitBenches: BenchGroup = {
  ids: ['git-webhook', 'git-poll'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, {
      hosts: 3,
      engines: true,
      ownBundles: false,
    });
    try {
      const forge = await startForge(cluster.bed);
      await webImage(cluster.bed.host(0), `${forge.registry}/base:1`, 'base');
      await cluster.bed.host(0).mustExec(`docker push ${forge.registry}/base:1`);
      if (context.wants('git-webhook')) await measureWebhook(context, cluster, forge);
      if (context.wants('git-poll')) await measurePolling(context, cluster, forge);
    } finally {
      await cluster.destroy();
    }
  },
};

async function untilSettled(cluster: BundleCluster, commit?: string): Promise<void> {
  const rows = () => cluster.ask<{ state: string; commit: string }[]>(0, 'git/ls');
  const isDone = async () =>
    (await rows()).every((one) =>
      commit ? one.state === 'deployed' && one.commit === commit : one.state === 'failed',
    );
  await eventually(isDone, patience);
}

async function measureWebhook(
  context: BenchContext,
  cluster: BundleCluster,
  forge: Forge,
): Promise<void> {
  const filesOf = (text: string) => ({
    'compose.yaml': 'services: { web: { build: . } }',
    Dockerfile: `FROM ${forge.registry}/base:1\nCOPY index.html /www/`,
    'index.html': text,
  });
  const secondsUntilStart = async (
    project: string,
    deploy: () => Promise<unknown>,
  ): Promise<number> => {
    const startMs = Date.now();
    await deploy();
    const script = `docker ps -qf label=trellis.service=${project}-web | xargs -r docker inspect -f '{{.State.StartedAt}}'`;
    const times = await Promise.all(
      [0, 1, 2].map((index) => cluster.bed.host(index).mustExec(script)),
    );
    return (Date.parse(times.join('').trim()) - startMs) / 1_000;
  };
  await forge.push('shop', filesOf('first'));
  await cluster.ask(0, 'git/add', {
    project: 'shop',
    url: forge.httpUrl('shop'),
    credentials: forgeLogin,
  });
  const { url, secret } = await cluster.ask<Webhook>(0, 'git/webhook', { project: 'shop' });
  const [hooked, applied]: [number[], number[]] = [[], []];
  for (let round = 0; round <= context.pick(5, 2); round++) {
    const commit = await forge.push('shop', filesOf(`shop ${round}`));
    const byWebhook = async (): Promise<void> => {
      await forge.host.mustExec([
        'curl',
        '-fsSk',
        '-H',
        `X-Gitlab-Token: ${secret}`,
        '-d',
        '{}',
        url,
      ]);
      await untilSettled(cluster, commit);
    };
    hooked.push(await secondsUntilStart('shop', byWebhook));
    for (const [name, text] of Object.entries(filesOf(`blog ${round}`)))
      cluster.bed.host(0).writeFile(`/root/blog/${name}`, text);
    applied.push(
      await secondsUntilStart('blog', () =>
        cluster.json(0, ['apply', '-f', '/root/blog', '--wait']),
      ),
    );
  }
  // The first round creates the second project.
  const [ours, apply] = [figureOf(hooked.slice(1)), figureOf(applied.slice(1))];
  context.report('git-webhook', {
    ours,
    peers: { 'trellis apply': apply },
    ok: ours.median! - apply.median! <= 2,
  });
  await cluster.ask(0, 'git/rm', { project: 'shop' });
}

/** The repository has no Compose file, so that no container adds to the CPU time. It is polled like any other. */
async function measurePolling(
  context: BenchContext,
  cluster: BundleCluster,
  forge: Forge,
): Promise<void> {
  const percent = async (): Promise<number> => {
    await pause(2 * intervalMs);
    const before = cpuSecondsOf(cluster.bed.hosts).own;
    await pause(windowMs);
    return ((cpuSecondsOf(cluster.bed.hosts).own - before) * 100_000) / windowMs;
  };
  await forge.push('empty', { README: '' });
  const key = await forge.host.mustExec(
    "ssh-keygen -q -t ed25519 -N '' -f /root/key; cat /root/key",
  );
  forge.allow(forge.host.readFile('/root/key.pub'));
  const [idle, added] = [await percent(), [] as number[]];
  for (const [url, credentials] of [
    [forge.httpUrl('empty'), forgeLogin],
    [forge.sshUrl('empty'), key],
  ]) {
    for (let index = 0; index < repositories; index++)
      await cluster.ask(0, 'git/add', {
        project: `p${index}`,
        url,
        credentials,
        intervalMs,
        noWait: true,
      });
    await untilSettled(cluster);
    added.push(((await percent()) - idle) / speedup);
  }
  const note = `HTTP ${added[0]!.toFixed(2)}, SSH ${added[1]!.toFixed(2)}; the three idle hosts use ${idle.toFixed(1)}`;
  context.report('git-poll', { ours: figureOf(added), ok: added.every((one) => one <= 0.2), note });
}
