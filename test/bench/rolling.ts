/**
 * The `rolling-10` benchmark updates ten instances on three hosts one at a time, while every host sends requests. It
 * then does the same with Docker Swarm on the same engines, both with default settings and tuned.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually, measureFor } from '../await.ts';
import type { LoadOptions, LoadResult } from '../testbed/load.ts';
import { siteImage, type SiteOptions } from '../testbed/site-image.ts';
import { underLoad, type UnderLoad } from '../testbed/under-load.ts';
import {
  withNote,
  watchLoad,
  type BenchContext,
  type Measured,
  type BenchGroup,
} from './context.ts';
import { BundleCluster, call } from './daemons.ts';
import { copyImages, untilRunning } from './engine-api.ts';
import { figureOf } from './row.ts';
import { Swarm, type SwarmService } from './swarm.ts';

const hostCount = 3;
const instances = 10;
const service = 'site';
const beforeMs = 5_000;
const afterMs = 10_000;
const rollMaxMs = 300_000;
const requestsMin = 10_000;

interface Roll extends UnderLoad {
  /** The time from the command until all instances have responded with the new version. */
  readonly seconds: number;
}

/** No registry listens at this address, so Docker uses its local image. */
const referenceOf = (name: string): string => `localhost:1/${service}:${name}`;

async function rollUnderLoad(
  hosts: readonly LocalHost[],
  options: LoadOptions,
  { version, change }: { readonly version: string; readonly change: () => Promise<unknown> },
): Promise<Roll> {
  let seconds = 0;
  const seen = await underLoad(hosts, { ...options, part: service }, async (load) => {
    await measureFor(beforeMs);
    const startMs = Date.now();
    await change();
    const answeredMs = await eventually(() => allAnsweredMs(load.peek(), version), {
      withinMs: rollMaxMs,
      everyMs: 1_000,
      what: `responses from ${instances} instances with version ${version}`,
    });
    seconds = (answeredMs - startMs) / 1_000;
    await measureFor(afterMs);
  });
  return { ...seen, seconds };
}

/** Returns the time at which the last instance first responded with the new version, or null if one has not yet. */
function allAnsweredMs({ samples }: LoadResult, version: string): number | null {
  const seen = new Set<string>();
  for (const { isOk, answer, answeredMs } of samples) {
    if (isOk && answer.startsWith(`${version} `)) seen.add(answer);
    if (seen.size === instances) return answeredMs;
  }
  return null;
}

const formatRolls = (rolls: readonly Roll[]): string => {
  const sum = (of: (roll: Roll) => number): number =>
    rolls.reduce((all, roll) => all + of(roll), 0);
  const gap = Math.max(...rolls.map(({ load }) => load.longestGapMs));
  const fewest = Math.min(...rolls.map(({ running }) => running.fewest));
  return `${sum(({ load }) => load.failed)} of ${sum(({ load }) => load.ok + load.failed)} requests failed, ${sum(({ load }) => load.lost - load.failed)} lost a packet, longest gap ${Math.round(gap)} ms, at least ${fewest} instances running`;
};

// ---- Trellis ----

export const rollingFamily: BenchGroup = {
  ids: ['rolling-10'],
  run: async (context) => {
    context.say('three hosts with container engines, ten instances');
    const cluster = await BundleCluster.make(context, {
      hosts: hostCount,
      engines: true,
      ownBundles: false,
      roles: ['web'],
    });
    try {
      const { hosts } = cluster.bed;
      const rounds = context.pick(5, 1);
      const ours = await watchLoad(() => ourRolls(context, cluster, rounds));
      for (const { index } of hosts.toReversed()) {
        await cluster.json(index, ['leave', '--yes', '--force']);
        await cluster.stopDaemon(index);
      }
      const theirs = [];
      for (const way of swarmVariants) {
        const { result, load } = await watchLoad(() => swarmRolls(context, hosts, way, rounds));
        theirs.push({ way, rolls: result, load });
      }
      const measured = evaluate(ours.result, theirs);
      const loads = theirs.map(({ way, load }) => `${way.name} at ${load.words}`);
      context.report(
        'rolling-10',
        withNote(measured, [`Trellis at ${ours.load.words}`, ...loads].join(', ')),
      );
    } finally {
      await cluster.destroy();
    }
  },
};

async function ourRolls(
  context: BenchContext,
  cluster: BundleCluster,
  rounds: number,
): Promise<Roll[]> {
  const { hosts } = cluster.bed;
  const images = ['1', '2'].map((version) => referenceOf(`ours-${version}`));
  for (const [i, reference] of images.entries()) {
    await siteImage(hosts[0] as LocalHost, reference, { version: String(i + 1) });
    await cluster.json(0, ['image', 'push', reference]);
  }
  const apply = (image = '', flags: readonly string[] = []): Promise<void> =>
    cluster.mustApply(
      0,
      `apiVersion: trellis/v1
roles: { web: {} }
services:
  ${service}: { role: web, image: "${image}", count: { perRole: ${instances} }, ports: [ { name: http, container: 80 } ] }
`,
      flags,
    );
  await apply(images[0], ['--wait']);
  const shown = await call<{ address: string; ports: { number: number }[] }>(
    cluster.socket(0),
    'service/show',
    {
      service,
    },
  );
  const rolls: Roll[] = [];
  for (let round = 1; round <= rounds; round++) {
    const [to, version] = [images[round % 2], String((round % 2) + 1)];
    const load = { url: `http://${shown.address}:${shown.ports[0]?.number}/` };
    rolls.push(await rollUnderLoad(hosts, load, { version, change: () => apply(to) }));
    context.say(`trellis: ${rolls.at(-1)?.seconds.toFixed(1)} s, ${formatRolls(rolls.slice(-1))}`);
    await untilRunning(hosts, `-${service}-`, instances, 120_000);
  }
  return rolls;
}

function evaluate(
  ours: readonly Roll[],
  theirs: readonly { way: SwarmVariant; rolls: readonly Roll[] }[],
): Measured {
  const figures = (rolls: readonly Roll[]) => figureOf(rolls.map(({ seconds }) => seconds));
  const gapOf = (rolls: readonly Roll[]) => Math.max(...rolls.map(({ load }) => load.longestGapMs));
  const requests = ours.reduce((sum, { load }) => sum + load.ok + load.failed, 0);
  const isLossless = ours.every(({ load }) => load.lost === 0) && requests >= requestsMin;
  const isAhead = theirs.every(
    ({ rolls }) =>
      (figures(ours).median ?? Infinity) < (figures(rolls).median ?? 0) &&
      gapOf(ours) < gapOf(rolls),
  );
  const note = [
    'from the command until all ten have responded with the new version, including 5 s of monitoring the first; each host sends 50 new connections per second, one keep-alive connection and one 20 s request',
    `Trellis: ${formatRolls(ours)}`,
    ...theirs.map(({ way, rolls }) => `${way.name}: ${formatRolls(rolls)}`),
    'the kernel has no IPVS, so Swarm uses DNS round-robin and clients resolve the name for each connection',
  ].join('; ');
  const peers = Object.fromEntries(theirs.map(({ way, rolls }) => [way.name, figures(rolls)]));
  return { ours: figures(ours), peers, ok: isLossless && isAhead, note };
}

// ---- Docker Swarm ----

const overlay = 'rolling';
const consumer = 'consumer';
/** Docker's embedded DNS server, which is available in every container's network. */
const nameServer = '127.0.0.11';

interface SwarmVariant {
  readonly name: string;
  readonly service: SwarmService;
  readonly image: Omit<SiteOptions, 'version'>;
}

const swarmVariants: readonly SwarmVariant[] = [
  { name: 'docker swarm', service: { order: 'stop-first', stopGraceMs: 10_000 }, image: {} },
  {
    name: 'docker swarm, start-first, with a health check and a server that waits for its last connection',
    service: { order: 'start-first', stopGraceMs: 30_000 },
    image: { isChecked: true, conduct: 'lingers' },
  },
];

/** Measures rolling updates with Swarm, after copying both image versions to every host. */
async function swarmRolls(
  context: BenchContext,
  hosts: readonly LocalHost[],
  way: SwarmVariant,
  rounds: number,
): Promise<Roll[]> {
  const index = swarmVariants.indexOf(way);
  const images = ['1', '2'].map((version) => referenceOf(`swarm${index}-${version}`));
  for (const [i, reference] of images.entries())
    await siteImage(hosts[0] as LocalHost, reference, { ...way.image, version: String(i + 1) });
  await copyImages(hosts, images);
  const swarm = await Swarm.form(hosts);
  try {
    await swarm.createOverlay(overlay);
    const [image = ''] = images;
    const settings = {
      image,
      network: overlay,
      replicas: instances,
      endpointMode: 'dnsrr',
    } as const;
    await swarm.createService(service, { ...way.service, ...settings });
    await untilRunning(hosts, `/${service}.`, instances, 120_000);
    for (const host of hosts)
      await host.mustExec(`docker run -d --name ${consumer} --network ${overlay} ${image}`, {
        timeoutMs: 60_000,
      });
    const rolls: Roll[] = [];
    const load = { url: `http://${service}/`, from: { container: consumer, nameServer } };
    for (let round = 1; round <= rounds; round++) {
      const [to, version] = [images[round % 2] as string, String((round % 2) + 1)];
      const change = (): Promise<void> => swarm.update(service, to);
      rolls.push(await rollUnderLoad(hosts, load, { version, change }));
      context.say(
        `${way.name}: ${rolls.at(-1)?.seconds.toFixed(1)} s, ${formatRolls(rolls.slice(-1))}`,
      );
      await swarm.untilUpdated(service);
      await untilRunning(hosts, `/${service}.`, instances, 120_000);
    }
    return rolls;
  } finally {
    for (const host of hosts) await host.exec(`docker rm -f ${consumer}`);
    await swarm.removeAll();
    await swarm.dissolve();
  }
}
