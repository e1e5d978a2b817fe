/**
 * The `site-update` benchmark updates a site under load, first with one instance and then with two. Trellis and the
 * other products run in parallel, each with its own clients, because an update mostly waits for its drain period and
 * leaves the machine nearly idle.
 */
import { updateDefaults } from '../../crdt/kinds/update.ts';
import { measureFor } from '../await.ts';
import { formatLosses, type SiteLoadResult } from '../testbed/site-load.ts';
import type { BenchContext, Measured } from './context.ts';
import { untilRunning } from './engine-api.ts';
import { figureOf } from './row.ts';
import { serviceOf, type SiteCluster } from './site-cluster.ts';
import { domain, startPeers, type Contender } from './site-peers.ts';

const mix = { newPerSecond: 100, keptPerSecond: 100, postEvery: 10, slow: 20, websockets: 20 };
/** After this time, all slow requests and WebSockets have started. */
const beforeMs = 5_500;
const afterMs = 1_000;

interface Update {
  readonly lost: number;
  /** The number of WebSockets that closed before the drain period ended, or that were connected to a new instance. */
  readonly cut: number;
  /** The time from the command until no old instance was left. */
  readonly seconds: number;
}

interface Series {
  readonly name: string;
  readonly instances: number;
  readonly updates: readonly Update[];
  readonly visits: SiteLoadResult;
}

export async function siteUpdate(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  await using peers = await startPeers(sites);
  const trellis = ourContender(sites);
  const all: Series[] = [];
  for (const instances of [1, 2]) {
    const contenders = [trellis, ...peers.contenders];
    for (const contender of contenders) await contender.begin(instances);
    const rounds = context.pick(3, 1);
    const found = await Promise.all(
      contenders.map((contender) => seriesOf(sites, contender, instances, rounds)),
    );
    for (const series of found) context.say(formatSeries(series));
    all.push(...found);
  }
  const updatesOf = ({ name }: Contender): Update[] =>
    all.filter((series) => series.name === name).flatMap(({ updates }) => updates);
  const lostOf = (one: Contender) => figureOf(updatesOf(one).map(({ lost }) => lost));
  const note = [
    `${mix.newPerSecond + mix.keptPerSecond} requests per second (half with keep-alive, a tenth POST, no retries), plus ${mix.slow} requests of 20 s and ${mix.websockets} WebSockets; the server exits immediately on SIGTERM`,
    ...all.map(formatSeries),
    peers.words,
  ].join('; ');
  return {
    ours: lostOf(trellis),
    peers: Object.fromEntries(peers.contenders.map((one) => [one.name, lostOf(one)])),
    ok: updatesOf(trellis).every(({ lost, cut }) => lost + cut === 0),
    note,
  };
}

function ourContender(sites: SiteCluster): Contender {
  const apply = async (instances: number, version: string): Promise<void> => {
    await sites.apply(`services: { shop${instances}: ${serviceOf('web', instances, version)} }
sites: { ${domain}: { service: shop${instances}, tls: off } }`);
    await untilRunning(sites.web, '-shop', instances, 120_000);
  };
  return {
    name: 'trellis',
    url: `http://${domain}/`,
    at: [sites.balancer],
    begin: (instances) => apply(instances, '1'),
    update: apply,
  };
}

async function seriesOf(
  sites: SiteCluster,
  { name, url, at, update }: Contender,
  instances: number,
  rounds: number,
): Promise<Series> {
  await using visitors = await sites.visitors({ url, at, ...mix });
  await measureFor(beforeMs);
  const performed: { version: string; startMs: number; endMs: number }[] = [];
  for (let round = 1; round <= rounds; round++) {
    const [version, startMs] = [String((round % 2) + 1), Date.now()];
    await update(instances, version);
    performed.push({ version, startMs, endMs: Date.now() });
    await visitors.answer(startMs, new RegExp(`^${version} `));
    await measureFor(afterMs);
  }
  const visits = await visitors.stop();
  // Attribute each loss to the last update that had started, or to the first update if none had.
  const roundAt = (atMs: number): number =>
    Math.max(
      0,
      performed.findLastIndex(({ startMs }) => startMs <= atMs),
    );
  const updates = performed.map(({ version, startMs, endMs }, round) => ({
    lost: visits.lost.filter(({ atMs }) => roundAt(atMs) === round).length,
    cut: visits.closed
      .filter(({ atMs }) => roundAt(atMs) === round)
      .filter(
        ({ atMs, text }) =>
          atMs < startMs + updateDefaults.drainMs || text.startsWith(`${version} `),
      ).length,
    seconds: (endMs - startMs) / 1_000,
  }));
  return { name, instances, updates, visits };
}

function formatSeries({ name, instances, updates, visits }: Series): string {
  const cut = updates.reduce((sum, one) => sum + one.cut, 0);
  const { median } = figureOf(updates.map(({ seconds }) => seconds));
  return `${name} with ${instances}: ${formatLosses([visits])}, ${cut} WebSockets closed before the drain period ended, ${median} s until no old instance was left`;
}
