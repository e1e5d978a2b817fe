/**
 * The `lb-alone` benchmark sends requests to a site for ten minutes after all daemons are killed. Halfway through, the
 * container engines are killed too.
 */
import { measureFor } from '../await.ts';
import { formatLosses } from '../testbed/site-load.ts';
import type { BenchContext, Measured } from './context.ts';
import { figureOf } from './row.ts';
import { serviceOf, type SiteCluster } from './site-cluster.ts';

const mix = { newPerSecond: 20, keptPerSecond: 20, postEvery: 10, slow: 4, websockets: 4 };

export async function lbAlone(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  const seconds = context.pick(600, 24);
  await sites.apply(`services: { alone: ${serviceOf('web', 2)} }
sites: { alone.test: { service: alone, tls: off } }`);
  await using visitors = await sites.visitors({ url: 'http://alone.test/', ...mix });
  await sites.killDaemons(sites.members);
  context.say(`all daemons are killed; measuring for ${seconds} s`);
  await measureFor(seconds * 500);
  await Promise.all(sites.members.map((host) => host.stopEngine('kill')));
  await measureFor(seconds * 500);
  const visits = await visitors.stop();
  const note = [
    `${seconds} s with two instances; the engines stay down, and their containers keep running as with live-restore`,
    `${mix.newPerSecond + mix.keptPerSecond} requests per second, with the same mix as site-update: ${formatLosses([visits])}, ${visits.closed.length} of ${mix.websockets} WebSockets closed`,
  ].join('; ');
  const ok = visits.lost.length + visits.closed.length === 0;
  return { ours: figureOf([visits.lost.length]), ok, note };
}
