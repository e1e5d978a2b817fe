/**
 * Benchmarks on three hosts with real container engines. Docker Swarm and Nomad are measured with the same
 * engines and image.
 */
import { spawnSync } from 'node:child_process';
import { performance } from 'node:perf_hooks';
import { defaultConfig } from '../../daemon/base/config.ts';
import { eventually, measureFor } from '../await.ts';
import {
  measureWithRetry,
  withNote,
  watchLoad,
  type BenchContext,
  type Measured,
  type BenchGroup,
} from './context.ts';
import { BundleCluster, call, untilReady } from './daemons.ts';
import { startByEngines } from './engine-alone.ts';
import { hostRunning, image, spreadImage, untilRunning } from './engine-api.ts';
import { ExclusiveService, failoverExclusive, switchover } from './exclusive.ts';
import { powerCutUntilAnswer } from './failover.ts';
import { idleContainers, measureIdle } from './idle.ts';
import { hasKeepalived, keepalivedFailovers, keepalivedName } from './keepalived.ts';
import { Nomad } from './nomad.ts';
import { figureOf, isWithin, type Figure } from './row.ts';
import { Swarm } from './swarm.ts';
import { cpuSecondsOf, type CpuSeconds } from './cpu-time.ts';

const hostCount = 3;
const indexes = [0, 1, 2];

export const engineFamily: BenchGroup = {
  ids: [
    'rss-idle',
    'rss-idle-guard',
    'cpu-idle',
    'status',
    'ready',
    'failover-exclusive',
    'switchover',
    'apply-30',
    'apply-30-cpu',
    'failover-shared',
  ],
  run: async (context) => {
    context.say('three hosts with container engines');
    const cluster = await BundleCluster.make(context, {
      hosts: hostCount,
      engines: true,
      ownBundles: true,
      roles: ['web'],
      hasSharedDisk: true,
    });
    try {
      await spreadImage(cluster.bed.hosts);
      await cluster.json(0, ['image', 'push', image]);
      await idleAndStart(context, cluster);
      await againstPeers(context, cluster);
    } finally {
      await cluster.destroy();
    }
  },
};

// ---- An idle cluster ----

const idleService = `  idle: { role: web, image: "${image}", count: { perHost: { min: 1, max: 1 } } }`;

async function applyServices(cluster: BundleCluster, lines: readonly string[]): Promise<void> {
  const services = lines.length === 0 ? 'services: {}' : `services:\n${lines.join('\n')}`;
  await cluster.mustApply(0, `apiVersion: trellis/v1\nroles: { web: {} }\n${services}\n`, [
    '--prune',
    '--yes',
  ]);
}

async function idleAndStart(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const isIdleWanted = ['rss-idle', 'rss-idle-guard', 'cpu-idle'].some((id) => context.wants(id));
  if (!isIdleWanted && !context.wants('status') && !context.wants('ready')) return;
  if (isIdleWanted) {
    await applyServices(cluster, serviceLines('still', hostCount * idleContainers));
    await untilRunning(cluster.bed.hosts, '-still', hostCount * idleContainers, 120_000);
    await measureIdle(context, cluster);
  }
  await applyServices(cluster, [idleService]);
  await untilRunning(cluster.bed.hosts, '-idle-', hostCount, 60_000);
  await untilRunning(cluster.bed.hosts, '-still', 0, 120_000);
  if (context.wants('status'))
    context.report('status', await measureWithRetry(async () => status(context, cluster)));
  if (context.wants('ready'))
    context.report('ready', await measureWithRetry(() => ready(context, cluster)));
}

/** Measures `trellis status` from process start to exit, run on this machine against a host's socket. */
function status(context: BenchContext, cluster: BundleCluster): Measured {
  const command = `${cluster.bed.host(0).rootPath}/opt/trellis/bin/trellis`;
  const env = { PATH: process.env['PATH'] ?? '', TRELLIS_SOCKET: cluster.socket(0) };
  const samples: number[] = [];
  for (let round = 0; round < context.pick(100, 30) + 3; round++) {
    const start = performance.now();
    const { status: code, stderr } = spawnSync(command, ['status'], { env, encoding: 'utf8' });
    const tookMs = performance.now() - start;
    if (code !== 0 && code !== 1) throw new Error(`trellis status: ${code} ${stderr}`);
    if (round >= 3) samples.push(tookMs);
  }
  const ours = figureOf(samples);
  return { ours, ok: isWithin(ours, 150), note: 'release bundle, warm compile cache' };
}

async function ready(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const samples: number[] = [];
  const index = 2;
  for (let round = 0; round < context.pick(20, 8) + 1; round++) {
    await cluster.stopDaemon(index);
    const start = performance.now();
    const [daemon] = await Promise.all([
      cluster.launch(index),
      untilReady(cluster.socket(index))
        .then(() => performance.now() - start)
        .then((ms) => round > 0 && samples.push(ms)),
    ]);
    if (daemon.pid === 0) throw new Error('the daemon has no PID');
  }
  await cluster.waitReady(hostCount);
  const ours = figureOf(samples);
  const note =
    'release bundle, warm compile cache; until /healthz reports that the daemon, its HTTPS API and its plugins are up';
  return { ours, ok: isWithin(ours, 1_000), note };
}

// ---- Comparisons with other products on the same engines ----

const serviceCount = 30;
const swarmName = 'docker swarm';
const overlay = 'named';
const overlayRoundsMax = 2;

async function againstPeers(context: BenchContext, cluster: BundleCluster): Promise<void> {
  // A deployment saturates the machine, so a high load average is no reason to repeat it.
  if (context.wants('apply-30-cpu')) context.report('apply-30-cpu', await applyCpu(cluster));
  if (context.wants('apply-30')) context.report('apply-30', await apply(context, cluster));
  const exclusive = await exclusiveRows(context, cluster);
  const isShared = context.wants('failover-shared');
  if (exclusive === null && !isShared) return;
  const cuts = Math.min(context.cuts ?? Infinity, context.pick(4, 1));
  const shared = isShared ? await watchLoad(() => ourFailovers(context, cluster, cuts)) : null;
  await leaveAll(cluster);
  // Swarm has no exclusive services, so its single-replica results serve as the comparison for both failover rows.
  const theirs = await watchLoad(async () =>
    peerFailovers(context, cluster, await Swarm.form(cluster.bed.hosts), cuts),
  );
  const load = `docker swarm at ${theirs.load.words}`;
  if (shared !== null) {
    const nomad = await Nomad.form(cluster.bed.hosts);
    const ours = figureOf(shared.result);
    context.report('failover-shared', {
      ours,
      peers: {
        [swarmName]: figureOf(theirs.result),
        [nomad.name]: figureOf(await peerFailovers(context, cluster, nomad, cuts)),
      },
      ok: isWithin(ours, 4),
      note: `polled every 50 ms; Trellis by the service's name and cluster port, the others at the published port of both remaining hosts; Trellis at ${shared.load.words}, ${load}`,
    });
  }
  if (exclusive === null) return;
  const swarm = figureOf(theirs.result.map((seconds) => seconds * 1_000));
  const { peers, words } = await addressPeers(context, cluster);
  const note = `docker swarm as in failover-shared, with one replica; ${words}; ${load}`;
  const measured = { ...exclusive, peers: { [swarmName]: swarm, ...peers } };
  context.report('failover-exclusive', withNote(measured, note));
}

/** Measures `switchover` and `failover-exclusive` on the same service, and returns the latter without its comparisons. */
async function exclusiveRows(
  context: BenchContext,
  cluster: BundleCluster,
): Promise<Measured | null> {
  if (!context.wants('failover-exclusive') && !context.wants('switchover')) return null;
  const exclusive = await ExclusiveService.start(cluster, 'web');
  if (context.wants('switchover'))
    context.report('switchover', await measureWithRetry(() => switchover(context, exclusive)));
  const measured = context.wants('failover-exclusive')
    ? await measureWithRetry(() => failoverExclusive(context, exclusive))
    : null;
  await exclusive.remove();
  await untilRunning(cluster.bed.hosts, '-writer-', 0, 120_000);
  return measured;
}

async function addressPeers(
  context: BenchContext,
  cluster: BundleCluster,
): Promise<{ peers: Record<string, Figure>; words: string }> {
  const { hosts } = cluster.bed;
  if (!(await hasKeepalived(cluster.bed.host(0))))
    return { peers: {}, words: 'keepalived is not installed' };
  context.say('keepalived');
  try {
    const ms = await keepalivedFailovers(hosts, Math.min(context.cuts ?? Infinity, 3));
    const words =
      'keepalived only moves an address between servers that are already running, and has no quorum, so two servers have the address during a partition';
    return { peers: { [keepalivedName]: figureOf(ms) }, words };
  } catch (error) {
    // Report the Trellis results even if keepalived fails.
    return { peers: {}, words: `keepalived could not be measured: ${String(error).slice(0, 200)}` };
  }
}

/** Measures the products alternately, so that all see a similar machine load. Each is idle while another is measured. */
async function apply(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const seconds = {
    ours: [] as number[],
    plain: [] as number[],
    overlay: [] as number[],
    engines: [] as number[],
    nomad: [] as number[],
  };
  const swarm = await Swarm.form(cluster.bed.hosts);
  await swarm.createOverlay(overlay);
  const nomad = await Nomad.form(cluster.bed.hosts);
  const rounds = context.pick(3, 1);
  for (let round = 0; round < rounds; round++) {
    const ours = await ourApply(cluster, `r${round}b`);
    seconds.ours.push(ours.seconds);
    seconds.engines.push(await startByEngines(cluster.bed.hosts, serviceCount));
    seconds.plain.push((await swarm.apply(`s${round}b`, serviceCount)) / 1_000);
    await swarm.removeAll();
    seconds.nomad.push((await nomad.apply(`n${round}b`, serviceCount)) / 1_000);
    await nomad.removeAll();
    // An overlay round takes a minute or two, so only the first rounds include it.
    if (round < overlayRoundsMax) {
      seconds.overlay.push((await swarm.apply(`o${round}b`, serviceCount, overlay)) / 1_000);
      await swarm.removeAll();
    }
    const summaries = Object.entries(seconds).map(
      ([who, all]) => `${who} ${all.at(-1)?.toFixed(1)} s`,
    );
    context.say(`apply: ${summaries.join(', ')}`);
  }
  await swarm.dissolve();
  await nomad.dissolve();
  return evaluateApply(seconds);
}

async function applyCpu(cluster: BundleCluster): Promise<Measured> {
  const cpu: Omit<CpuSeconds, 'processes'>[] = [];
  for (let round = 0; round < 3; round++) cpu.push((await ourApply(cluster, `c${round}b`)).cpu);
  const share = figureOf(cpu.map(({ own, docker }) => (100 * own) / docker));
  const note = cpu.map(({ own, docker }) => `${own.toFixed(1)} s beside ${docker.toFixed(1)} s`);
  return { ours: share, ok: isWithin(share, 35), note: note.join(', ') };
}

function evaluateApply(
  seconds: Readonly<Record<'ours' | 'plain' | 'overlay' | 'engines' | 'nomad', number[]>>,
): Measured {
  const ours = figureOf(seconds.ours);
  const plain = figureOf(seconds.plain);
  const named = figureOf(seconds.overlay);
  const [nomad, engines] = [figureOf(seconds.nomad), figureOf(seconds.engines)];
  const ok = isWithin(ours, Math.min(named.median ?? 0, 0.9 * (nomad.median ?? 0)));
  const note =
    "the image is already on all hosts; Trellis uses one `trellis apply`, and each service gets a name and a cluster port; Swarm uses 30 calls to a manager's API, and has names only on the overlay network; Nomad uses 30 API calls, and registers a host port for each service";
  return {
    ours,
    peers: {
      [swarmName]: plain,
      [`${swarmName}, overlay network`]: named,
      Nomad: nomad,
      'Docker alone, on a comparable network': engines,
    },
    ok,
    note,
  };
}

function serviceLines(prefix: string, length: number): readonly string[] {
  return Array.from(
    { length },
    (_, n) =>
      `  ${prefix}${n}: { role: web, image: "${image}", count: { perRole: { min: 1, max: 1 } }, ports: [ { name: http, container: 80 } ] }`,
  );
}

/** Deploys the services with Trellis, and removes them again. */
async function ourApply(cluster: BundleCluster, prefix: string) {
  const before = cpuSecondsOf(cluster.bed.hosts);
  const start = performance.now();
  await applyServices(cluster, [idleService, ...serviceLines(prefix, serviceCount)]);
  await untilRunning(cluster.bed.hosts, `-${prefix}`, serviceCount, 300_000);
  const seconds = (performance.now() - start) / 1_000;
  // The last reports and forwarding rules follow the last container.
  await measureFor(2_000);
  const after = cpuSecondsOf(cluster.bed.hosts);
  await applyServices(cluster, [idleService]);
  await untilRunning(cluster.bed.hosts, `-${prefix}`, 0, 120_000);
  return { seconds, cpu: { own: after.own - before.own, docker: after.docker - before.docker } };
}

interface ServiceAnswer {
  readonly address: string;
  readonly ports: readonly { readonly number: number }[];
}

/** Measures Trellis failovers. Each round uses a new service, because a slot may move at most three times per hour. */
async function ourFailovers(
  context: BenchContext,
  cluster: BundleCluster,
  rounds: number,
): Promise<number[]> {
  const seconds: number[] = [];
  const { bed } = cluster;
  for (let round = 0; round < rounds; round++) {
    const name = `fail${round}`;
    await applyServices(cluster, [
      `  ${name}: { role: web, image: "${image}", count: { perRole: { min: 1, max: 1 } }, ports: [ { name: http, container: 80 } ] }`,
    ]);
    await untilRunning(bed.hosts, `-${name}-`, 1, 60_000);
    // Trellis delays the failover if two hosts die within this window.
    await measureFor(defaultConfig.brakeWindowMs);
    const shown = await call<ServiceAnswer>(cluster.socket(0), 'service/show', { service: name });
    const victim = await hostRunning(bed.hosts, `-${name}-`);
    const observer = indexes.find((index) => index !== victim) ?? 0;
    const tookMs = await powerCutUntilAnswer({
      victim: bed.host(victim),
      observer: bed.host(observer),
      urls: [`http://${shown.address}:${shown.ports[0]?.number}/hostname`],
    });
    seconds.push(tookMs / 1_000);
    context.say(`failover ${(tookMs / 1_000).toFixed(1)} s`);
    await bed.host(victim).boot();
    await bed.host(victim).startEngine();
    await cluster.startDaemon(victim);
    await cluster.waitReady(hostCount);
    // Log in again, because edits need a session and the reboot has ended it.
    if (victim === 0) await cluster.login(0);
  }
  await applyServices(cluster, []);
  await untilRunning(bed.hosts, 'trellis-', 0, 120_000);
  return seconds;
}

/** Removes Trellis from all hosts, so that it does not disturb the next product's measurement. */
async function leaveAll(cluster: BundleCluster): Promise<void> {
  for (const index of indexes.toReversed()) {
    await cluster.json(index, ['leave', '--yes', '--force']);
    await cluster.stopDaemon(index);
  }
}

const peerPort = 8_080;

/** Measures the failovers of another product, and then dissolves its cluster. */
async function peerFailovers(
  context: BenchContext,
  cluster: BundleCluster,
  peer: Swarm | Nomad,
  rounds: number,
): Promise<number[]> {
  const seconds: number[] = [];
  const { bed } = cluster;
  for (let round = 0; round < rounds; round++) {
    const name = `fail${round}`;
    await eventually(() => peer.createService(name, { port: peerPort }).then(() => true), {
      withinMs: 60_000,
      everyMs: 1_000,
    });
    await untilRunning(bed.hosts, name, 1, 120_000);
    const victim = await hostRunning(bed.hosts, name);
    const left = indexes.filter((index) => index !== victim);
    const tookMs = await powerCutUntilAnswer({
      victim: bed.host(victim),
      observer: bed.host(left[0] as number),
      urls: indexes.map((index) => `http://${bed.host(index).ip}:${peerPort}/hostname`),
    });
    seconds.push(tookMs / 1_000);
    context.say(`${peer.name} failover ${(tookMs / 1_000).toFixed(1)} s`);
    await bed.host(victim).boot();
    await bed.host(victim).startEngine();
    await peer.rejoin(bed.host(victim));
    await peer.removeAll();
  }
  await peer.dissolve();
  return seconds;
}
