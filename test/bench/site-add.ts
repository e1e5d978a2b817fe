/**
 * The `site-add` benchmark measures the time from `trellis site add` with a domain and an image until a client gets a
 * response over HTTPS.
 */
import type { BenchContext, Measured } from './context.ts';
import { figureOf, isWithin, formatRange } from './row.ts';
import { imageOf, type SiteCluster } from './site-cluster.ts';

const httpsLimitS = 10;
const probe = { newPerSecond: 20, isProbe: true };
/** Where `ExternalMachine` stores the root certificate of its certificate authority. */
const rootFile = '/run/authority/root.pem';

interface Added {
  /** Both times are in seconds from the start of the command. */
  readonly https: number;
  readonly returned: number;
}

export async function siteAdd(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  const directory = await sites.outside.startAuthority(86_400);
  await sites.cluster.json(0, ['env', 'set', 'acme.directory', directory]);
  const all: Added[] = [];
  for (let round = 1; round <= context.pick(5, 2); round++) {
    all.push(await addOnce(sites, `added${round}`));
    context.say(`site add: ${JSON.stringify(all.at(-1))}`);
  }
  const of = (part: keyof Added) => figureOf(all.map((one) => one[part]));
  const note = [
    `until the first HTTPS response with a certificate from the certificate authority; the command returns after ${formatRange(of('returned'))} s`,
    `each round adds the only site, so it also starts haproxy and a new service on two hosts; the haproxy package, image and DNS record already exist; Pebble is the certificate authority; polled ${probe.newPerSecond} times per second`,
  ].join('; ');
  const ok = isWithin(of('https'), httpsLimitS);
  return { ours: of('https'), ok, note };
}

/** Adds a site and times it, and then removes the site and stops its service. */
async function addOnce(sites: SiteCluster, service: string): Promise<Added> {
  const { cluster, outside, balancer } = sites;
  const domain = `${service}.test`;
  await outside.point(domain, [balancer]);
  await using secure = await sites.visitors({ ...probe, url: `https://${domain}/`, rootFile });
  const startMs = Date.now();
  await cluster.json(0, ['site', 'add', '--domain', domain, '--image', imageOf('1'), '--yes']);
  const returnedMs = Date.now();
  const secureMs = (await secure.answer(startMs, /^1 /)).atMs;
  await cluster.json(0, ['site', 'rm', domain, '--yes', '--wait']);
  await cluster.json(0, ['service', 'stop', service, '--yes', '--wait']);
  const seconds = (atMs: number): number => (atMs - startMs) / 1_000;
  return { https: seconds(secureMs), returned: seconds(returnedMs) };
}
