/**
 * The `lb-follow` benchmark measures how long a ready instance waits for its first request. Both timestamps come from
 * the service itself, so the result includes neither container startup nor lease timeouts.
 */
import { eventually, measureFor } from '../await.ts';
import type { SiteLoad } from '../testbed/site-load.ts';
import type { BenchContext, Measured } from './context.ts';
import { figureOf, isWithin, formatRange } from './row.ts';
import { imageOf, serviceOf, type SiteCluster } from './site-cluster.ts';

const probe = { newPerSecond: 100, isProbe: true };
const title = 'service single';
const soon = { withinMs: 60_000, everyMs: 100 };
/**
 * The delay before a change is random between this and twice this, so that changes happen at any point between two
 * health checks.
 */
const restMs = 1_000;

const fileOf = (count: number): string => `services:
  growing: ${serviceOf('web', count)}
  single: { role: web, image: "${imageOf('1')}", exclusive: true, ports: [ { name: http, container: 80 } ] }
sites:
  growing.test: { service: growing, tls: off }
  single.test: { service: single, tls: off }`;

export async function lbFollow(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  await sites.apply(fileOf(1));
  const series = async (name: string, rounds: number, once: () => Promise<number>) => {
    const samples: number[] = [];
    for (let round = 0; round < rounds; round++) samples.push(await once());
    context.say(`${name}: ${samples.join(', ')} ms`);
    return figureOf(samples);
  };
  const [many, few] = [context.pick(5, 2), context.pick(3, 1)];
  const healthy = await series('healthy', many, () => growOnce(sites));
  await using visitors = await sites.visitors({ ...probe, url: 'http://single.test/times' });
  const switched = await series('switch', many, () => switchOnce(sites, visitors));
  const taken = await series('takeover', few, () => cutOnce(sites, visitors, false));
  const alone = await series("takeover without the load balancer's daemon", few, () =>
    cutOnce(sites, visitors, true),
  );
  const ok =
    [healthy, switched].every((one) => isWithin(one, 300)) &&
    [taken, alone].every((one) => isWithin(one, 1_000));
  const note = [
    `from the first health check that an additional instance passes; polled ${probe.newPerSecond} times per second`,
    `from when the next lease holder starts listening: ${formatRange(switched)} ms after a switchover, ${formatRange(taken)} ms after a power cut, ${formatRange(alone)} ms after a power cut with the load balancer's daemon killed`,
  ].join('; ');
  return { ours: healthy, ok, note };
}

/**
 * Returns how many milliseconds the first instance that started listening after `sinceMs` waited for its first request.
 * See site-server.c.
 */
async function waitsOf(visitors: SiteLoad, sinceMs: number) {
  const check = () =>
    visitors
      .peek()
      .answers.map(({ text }) => text.split(' ').slice(2).map(Number))
      .find(([listenedMs = 0]) => listenedMs >= sinceMs);
  const what = 'a response from a new instance';
  const [listenedMs = 0, askedMs = 0, visitedMs = 0] = await eventually(check, { ...soon, what });
  return { listening: visitedMs - listenedMs, checked: visitedMs - askedMs };
}

async function growOnce(sites: SiteCluster): Promise<number> {
  await using visitors = await sites.visitors({ ...probe, url: 'http://growing.test/times' });
  await measureFor(restMs * (1 + Math.random()));
  const startMs = Date.now();
  await sites.apply(fileOf(2));
  const { checked } = await waitsOf(visitors, startMs);
  await visitors.stop();
  await sites.apply(fileOf(1));
  return checked;
}

async function switchOnce(sites: SiteCluster, visitors: SiteLoad): Promise<number> {
  const { next } = await waitUntilSettled(sites, visitors);
  const startMs = Date.now();
  await sites.cluster.json(0, ['lease', 'switch', 'single', '--to', next.name, '--yes']);
  return (await waitsOf(visitors, startMs)).listening;
}

/**
 * Cuts the power of the lease holder, times the failover, and then restores everything. With `isAlone`, the load
 * balancer's daemon is killed first, so only haproxy's health checks can find the next holder. The next holder keeps
 * its daemon, which starts the container.
 */
async function cutOnce(sites: SiteCluster, visitors: SiteLoad, isAlone: boolean): Promise<number> {
  const { cluster, members, balancer } = sites;
  const { holder } = await waitUntilSettled(sites, visitors);
  if (isAlone) await sites.killDaemons([balancer]);
  const startMs = Date.now();
  await holder.powerCut();
  const { listening } = await waitsOf(visitors, startMs);
  if (isAlone) {
    await cluster.startDaemon(balancer.index);
    await cluster.login(balancer.index);
  }
  await cluster.powerOn(holder.index);
  await cluster.waitReady(members.length);
  return listening;
}

/** Waits until one host holds the lease and the other could take over. */
async function waitUntilSettled({ cluster, web }: SiteCluster, visitors: SiteLoad) {
  const check = async () => {
    const statuses = await Promise.all(web.map(({ index }) => cluster.leaseStatus(index)));
    const leases = statuses.map((status) => status.leases.find((one) => one.title === title));
    const isReady =
      statuses.every(({ hasQuorum, silentMs }) => hasQuorum && silentMs === 0) &&
      leases.every((lease) => lease?.mayAcquire === true);
    const holder = web.find((_, at) => leases[at]?.gate === 'open');
    const next = web.find((host) => host !== holder);
    return isReady && holder !== undefined && next !== undefined ? { holder, next } : null;
  };
  await eventually(check, { ...soon, what: 'a lease holder and a host that can take over' });
  await cluster.waitAsDesired(0);
  await measureFor(restMs * (1 + Math.random()));
  const before = visitors.peek().whole;
  await eventually(() => visitors.peek().whole > before, { ...soon, what: 'answers' });
  return eventually(check, soon);
}
