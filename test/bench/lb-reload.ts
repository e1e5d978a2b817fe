/**
 * The `lb-reload` benchmark adds and removes one site next to 100 others, and then next to 1,000, under a load of 1,000
 * new connections per second.
 */
import { statSync } from 'node:fs';
import { measureFor } from '../await.ts';
import { formatLosses, type SiteLoad, type SiteLoadResult } from '../testbed/site-load.ts';
import type { BenchContext, Measured } from './context.ts';
import { call } from './daemons.ts';
import { figureOf, isWithin, formatRange, type Figure } from './row.ts';
import { serviceOf, type SiteCluster } from './site-cluster.ts';

const newPerSecond = 1_000;
const probesPerSecond = 200;
const extraSite = 'coming.test';
const current = '/var/lib/trellis/plugins/balancer/current';
/** A load balancer delays changes for two seconds after a reload. Wait that long, so that the delay is not measured. */
const restMs = 2_050;

interface Reload {
  /** Milliseconds from writing the configuration until the first response that uses it. */
  readonly fromWriting: number;
  readonly fromCall: number;
}

interface Series {
  readonly siteCount: number;
  readonly reloads: readonly Reload[];
  readonly visits: SiteLoadResult;
  /** The time that `haproxy -c` alone takes on the last configuration, under the same load. */
  readonly checkMs: number;
}

export async function lbReload(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  const few = await seriesOf(sites, 100, context.pick(90, 6));
  context.say(formatSeries(few));
  const many = await seriesOf(sites, 1_000, context.pick(10, 2));
  context.say(formatSeries(many));
  const ours = figure(few, 'fromWriting');
  const isQuick = isWithin(ours, 150) && isWithin(figure(many, 'fromWriting'), 1_000);
  const isLossless = few.visits.lost.length + many.visits.lost.length === 0;
  const note = [
    `all sites use one service with two instances, without certificates; ${newPerSecond} new connections per second, plus ${probesPerSecond} that poll the changing site`,
    formatSeries(few),
    formatSeries(many),
  ].join('; ');
  return { ours, ok: isQuick && isLossless, note };
}

/** Measures `count` reloads. `count` must be even, so that the extra site ends up removed. */
async function seriesOf(sites: SiteCluster, siteCount: number, count: number): Promise<Series> {
  const lines = Array.from(
    { length: siteCount },
    (_, index) => `  site${index}.test: { service: many, tls: off }`,
  );
  await sites.apply(`services: { many: ${serviceOf('web', 2)} }\nsites:\n${lines.join('\n')}`);
  await using load = await sites.visitors({
    url: 'http://site0.test/',
    newPerSecond,
    postEvery: 10,
  });
  await using probe = await sites.visitors({
    url: `http://${extraSite}/`,
    newPerSecond: probesPerSecond,
    isProbe: true,
  });
  const reloads: Reload[] = [];
  try {
    for (let round = 0; round < count; round++) {
      await measureFor(restMs);
      reloads.push(await reloadOnce(sites, probe, round % 2 === 0));
    }
  } catch (error) {
    // Remove the extra site, because it would prevent the next benchmark from removing the service.
    await sites.cluster.trellis(0, ['site', 'rm', extraSite, '--yes']);
    throw error;
  }
  await measureFor(restMs);
  const startMs = Date.now();
  await sites.balancer.mustExec(['haproxy', '-c', '-C', current, '-f', 'haproxy.cfg']);
  return { siteCount, reloads, checkMs: Date.now() - startMs, visits: await load.stop() };
}

async function reloadOnce(
  { cluster, balancer }: SiteCluster,
  probe: SiteLoad,
  isAdding: boolean,
): Promise<Reload> {
  const added = { site: extraSite, service: 'many', tls: 'off', noWait: true };
  const startMs = Date.now();
  if (isAdding) await call(cluster.socket(0), 'site/add', added);
  else await call(cluster.socket(0), 'site/rm', { site: extraSite });
  const { atMs } = await probe.answer(startMs, isAdding ? /^1 / : /^HTTP-404$/);
  // haproxy.cfg is the first file that is written for a new configuration.
  const writtenMs = statSync(`${balancer.rootPath}${current}/haproxy.cfg`).mtimeMs;
  if (writtenMs < startMs || writtenMs > atMs)
    throw new Error('the active configuration was not written for this change');
  return { fromWriting: atMs - writtenMs, fromCall: atMs - startMs };
}

function figure({ reloads }: Series, part: keyof Reload): Figure {
  return figureOf(reloads.map((one) => one[part]));
}

function formatSeries(series: Series): string {
  const { siteCount, reloads, visits, checkMs } = series;
  return `${reloads.length} reloads with ${siteCount} sites: ${formatRange(figure(series, 'fromWriting'))} ms from writing, ${formatRange(figure(series, 'fromCall'))} ms from the API call, \`haproxy -c\` alone ${checkMs} ms, ${formatLosses([visits])}`;
}
