/** A server's worth of small projects: each has a web service on a published port, and a service that appends a line every 5 s. */
import { readFileSync } from 'node:fs';
import { makeImage } from '../testbed/image.ts';
import { cpuSecondsOf } from './cpu-time.ts';
import { processUsage, type BundleCluster } from './daemons.ts';
import { untilRunning } from './engine-api.ts';
import { measureFor } from '../await.ts';

const image = 'demo/small:1';
const writer =
  'trap exit TERM; while :; do [ -e /data/rest ] || date >> /data/log; sleep 5 & wait $$!; done';

/** The averages per host. */
export interface Cost {
  /** The percentage of a core that the daemon and the guard use, without the programs that they run. */
  readonly ownCpu: number;
  /** The percentage of a core that the whole machine uses, including the kernel. */
  readonly allCpu: number;
  readonly gigabytesPerDay: number;
  readonly anonymousMegabytes: number;
}

export async function prepareHosts(cluster: BundleCluster): Promise<void> {
  await cluster.waitVoters(3);
  await makeImage(cluster.bed.host(0), image);
}

/** Returns the seconds until the project runs. */
export async function deployProject(cluster: BundleCluster, number: number): Promise<number> {
  const startedMs = performance.now();
  await apply(cluster, number, writer, ['--wait', '--watch', '0s']);
  return (performance.now() - startedMs) / 1_000;
}

/** Adds projects, ten at a time, which write nothing until `startWrites`. */
export async function addRestingProjects(
  cluster: BundleCluster,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<void> {
  for (let number = from; number <= to; number++) {
    await apply(cluster, number, `[ -e /data/log ] || touch /data/rest; ${writer}`, []);
    if (number % 10 === 0 || number === to)
      await untilRunning(cluster.bed.hosts, '-writer-', number, 300_000);
  }
}

async function apply(
  cluster: BundleCluster,
  number: number,
  script: string,
  flags: readonly string[],
): Promise<void> {
  const common = { image, restart: 'always', stop_grace_period: '1s' };
  const services = {
    web: { ...common, command: ['httpd', '-f', '-h', '/etc'], ports: [`${9_000 + number}:80`] },
    writer: { ...common, command: ['sh', '-c', script], volumes: ['data:/data'] },
  };
  const file = `/root/p${number}/compose.yaml`;
  cluster.bed.host(0).writeFile(file, JSON.stringify({ services, volumes: { data: null } }));
  await cluster.json(0, ['apply', '-f', file, ...flags], 120_000);
}

export async function startWrites({ bed }: BundleCluster): Promise<void> {
  for (const host of bed.hosts) await host.mustExec('rm -f /srv/trellis/*/volumes/data/rest');
}

export async function stopWrites({ bed }: BundleCluster): Promise<void> {
  for (const host of bed.hosts)
    await host.mustExec(
      'for d in /srv/trellis/*/volumes/data; do [ ! -d $d ] || touch $d/rest; done',
    );
}

/** Lets the projects write again, and returns the seconds from a power cut of one host until they all run on the others. */
export async function failOver(cluster: BundleCluster, projects: number): Promise<number> {
  const { bed } = cluster;
  await startWrites(cluster);
  await measureFor(15_000);
  const cutMs = performance.now();
  const cut = bed.host(2).powerCut();
  await untilRunning(bed.hosts.slice(0, 2), '-writer-', projects, 120_000);
  const seconds = (performance.now() - cutMs) / 1_000;
  await cut;
  return seconds;
}

export function machineCpuSeconds(): number {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = readFileSync(
    '/proc/stat',
    'utf8',
  )
    .split(/\s+/, 8)
    .slice(1)
    .map(Number);
  return (user + nice + system + irq + softirq) / 100;
}

/** `baseline` is the share of a core that the machine uses without a cluster. */
export async function costOf(
  cluster: BundleCluster,
  forMs: number,
  baseline: number,
): Promise<Cost> {
  const { hosts } = cluster.bed;
  const pools = await Promise.all(
    hosts.map(async (host) =>
      (await host.mustExec('findmnt -no SOURCE /var/lib/trellis-pool/mnt')).trim(),
    ),
  );
  const sample = () => ({
    own: cpuSecondsOf(hosts).processes,
    all: machineCpuSeconds(),
    sectors: pools.reduce((sum, device) => sum + sectorsWrittenTo(device), 0),
  });
  const before = sample();
  await measureFor(forMs);
  const after = sample();
  const rateOf = (key: keyof typeof before): number => (after[key] - before[key]) / (forMs / 1_000);
  let megabytes = 0;
  for (const host of hosts)
    for (const pid of [cluster.daemon(host.index).pid, await cluster.guardPid(host.index)])
      megabytes += (await processUsage(host, pid)).anonymousMegabytes;
  return {
    ownCpu: (100 * rateOf('own')) / hosts.length,
    allCpu: (100 * (rateOf('all') - baseline)) / hosts.length,
    gigabytesPerDay: (rateOf('sectors') * 512 * 86_400) / 1e9 / hosts.length,
    anonymousMegabytes: megabytes / hosts.length,
  };
}

function sectorsWrittenTo(device: string): number {
  const fields = readFileSync(`/sys/block/${device.slice('/dev/'.length)}/stat`, 'utf8');
  return Number(fields.trim().split(/\s+/)[6]);
}
