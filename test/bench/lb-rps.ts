/**
 * The `lb-rps` benchmark compares the throughput of the Trellis load balancer with that of a plain haproxy, whose
 * ten-line configuration points straight at the container. Both run on the same host as the only instance, and wrk
 * tests them alternately from another machine.
 */
import { eventually } from '../await.ts';
import type { BenchContext, Measured } from './context.ts';
import { processUsage } from './daemons.ts';
import { figureOf, formatRange, type Figure } from './row.ts';
import { mustHave, serviceOf, type SiteCluster } from './site-cluster.ts';

const percentMin = 95;
const connections = 32;
const [openDomain, secureDomain] = ['open.test', 'secure.test'];

interface Kind {
  readonly name: string;
  readonly ours: string;
  readonly plain: string;
  readonly flags: readonly string[];
}

const open = { ours: `http://${openDomain}/`, plain: `http://${openDomain}:8081/` };
const secure = { ours: `https://${secureDomain}/`, plain: `https://${secureDomain}:8082/` };
const kinds: readonly Kind[] = [
  { name: 'keep-alive', ...open, flags: [] },
  { name: 'new connections', ...open, flags: ['-H', 'Connection: close'] },
  { name: 'keep-alive with TLS', ...secure, flags: [] },
];

const plainConfig = (container: string): string => `defaults
  mode http
  timeout connect 1s
  timeout client 60s
  timeout server 60s
listen web
  bind :8081
  bind :8082 ssl crt /run/both.pem
  option forwardfor
  server one ${container}:80
`;

interface Run {
  readonly perSecond: number;
  /** The CPU time that haproxy uses per request. */
  readonly microseconds: number;
  readonly failed: number;
}

type Pair = Readonly<Record<'ours' | 'plain', Run>>;

export async function lbRps(context: BenchContext, sites: SiteCluster): Promise<Measured> {
  const { balancer, outside } = sites;
  await mustHave(outside.host, 'wrk');
  await serve(sites);
  const worker = Number(await balancer.mustExec('pgrep -n -x haproxy'));
  const address = await balancer.mustExec(
    `docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' $(docker ps -q --filter label=trellis.service=quick)`,
  );
  balancer.writeFile('/run/plain.cfg', plainConfig(address.trim()));
  const plain = await balancer.spawn('haproxy -db -f /run/plain.cfg', { label: 'plain' });
  try {
    for (const url of [...Object.values(open), ...Object.values(secure)])
      await eventually(async () => (await outside.visit(url, undefined, ['-k'])).status === 200, {
        withinMs: 30_000,
        what: `a response from ${url}`,
      });
    const pids = { ours: worker, plain: plain.pid };
    const found = new Map<Kind, Pair[]>();
    for (const kind of kinds) {
      found.set(kind, await pairsOf(context, sites, kind, pids));
      context.say(formatPairs(kind, found.get(kind) ?? []));
    }
    return evaluate(found);
  } finally {
    await plain.signal('TERM');
  }
}

/** Sets up the service and its sites. Both haproxy processes use the same certificate. */
async function serve(sites: SiteCluster): Promise<void> {
  const { cluster, balancer, outside } = sites;
  await balancer.mustExec(
    `cd /run && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=${secureDomain} -addext subjectAltName=DNS:${secureDomain} -keyout key.pem -out chain.pem 2>&1 && cat chain.pem key.pem > both.pem`,
  );
  await cluster.json(0, ['cert', 'put', 'bench', '/run/chain.pem', '/run/key.pem']);
  for (const domain of [openDomain, secureDomain]) await outside.point(domain, [balancer]);
  await sites.apply(`services: { quick: ${serviceOf('lb', 1)} }
sites:
  ${openDomain}: { service: quick, tls: off }
  ${secureDomain}: { service: quick, tls: bench }`);
}

/** Measures both haproxy processes in pairs, alternating which one goes first. */
async function pairsOf(
  context: BenchContext,
  sites: SiteCluster,
  kind: Kind,
  pids: Readonly<Record<keyof Pair, number>>,
): Promise<Pair[]> {
  const seconds = context.pick(2, 1);
  const run = (who: keyof Pair): Promise<Run> =>
    runOnce(sites, pids[who], [`-d${seconds}s`, ...kind.flags, kind[who]]);
  const pairs: Pair[] = [];
  for (let round = 0; round < context.pick(10, 3); round++) {
    if (round % 2 === 0) pairs.push({ ours: await run('ours'), plain: await run('plain') });
    else pairs.push({ plain: await run('plain'), ours: await run('ours') });
  }
  return pairs;
}

async function runOnce(
  { balancer, outside }: SiteCluster,
  pid: number,
  args: readonly string[],
): Promise<Run> {
  const before = await processUsage(balancer, pid);
  const output = await outside.host.mustExec(['wrk', '-t1', `-c${connections}`, ...args]);
  const cpuMs = (await processUsage(balancer, pid)).cpuMs - before.cpuMs;
  const requests = Number(/(\d+) requests in/.exec(output)?.[1]);
  if (!(requests > 0)) throw new Error(`wrk got no response: ${output}`);
  const failures = output.matchAll(/(?:connect|read|write|timeout|3xx responses:) (\d+)/g);
  return {
    perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(output)?.[1]),
    microseconds: (cpuMs * 1_000) / requests,
    failed: [...failures].reduce((sum, [, count]) => sum + Number(count), 0),
  };
}

function percentOf(pairs: readonly Pair[]): Figure {
  return figureOf(pairs.map(({ ours, plain }) => (100 * ours.perSecond) / plain.perSecond));
}

function formatPairs({ name }: Kind, pairs: readonly Pair[]): string {
  const both = (part: keyof Run): string =>
    (['ours', 'plain'] as const)
      .map((who) => figureOf(pairs.map((pair) => pair[who][part])).median)
      .join(' vs. ');
  const failed = (who: keyof Pair): number =>
    pairs.reduce((sum, pair) => sum + pair[who].failed, 0);
  return `${name}: ${formatRange(percentOf(pairs))} %, ${both('perSecond')} requests per second, ${both('microseconds')} µs of haproxy CPU time each, ${failed('ours')} vs. ${failed('plain')} failed`;
}

function evaluate(found: ReadonlyMap<Kind, readonly Pair[]>): Measured {
  const figures = [...found.values()].map(percentOf);
  const ours = figures.reduce((a, b) => ((a.median ?? 0) <= (b.median ?? 0) ? a : b));
  const isLossless = [...found.values()].flat().every((pair) => pair.ours.failed === 0);
  const note = [
    `the worst of three connection types; wrk (${connections} connections), haproxy and the service share the CPUs`,
    ...[...found].map(([kind, pairs]) => formatPairs(kind, pairs)),
  ].join('; ');
  return { ours, ok: isLossless && (ours.median ?? 0) >= percentMin, note };
}
