/**
 * Measures `lease-cost-*` in a separate process. Otherwise idle guard processes on loopback hold a number of leases,
 * spread evenly across them. Prints the cost per lease per second as JSON. Arguments: the number of voters (3 or 5),
 * the measurement window in milliseconds, and the lease counts.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, readdirSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import type { LeaseDesired } from '../../daemon/lease/guard-api.ts';
import { eventually, measureFor } from '../await.ts';
import { GuardCluster, plannerLease } from '../testbed/guard-hosts.ts';

/** The cost per held lease per second, summed over all guard processes. */
export interface LeaseCost {
  readonly voters: number;
  readonly leases: number;
  /** Bytes on the wire, including Ethernet, IP and TCP headers and acknowledgments. */
  readonly bytes: number;
  readonly messages: number;
  readonly frames: number;
  readonly syncs: number;
  readonly cpuMs: number;
  /** The anonymous memory of the largest guard process, which holds its share of the leases. */
  readonly anonymousMegabytes: number;
  readonly latenessMs: number;
}

const windows = 3;

async function main(options: {
  voters: number;
  windowMs: number;
  counts: readonly number[];
}): Promise<LeaseCost[]> {
  const { voters, counts, windowMs } = options;
  // This object is modified later. It is read again each time the guards are sent their desired state.
  const wanted = { count: voters, workload: '/bin/true', moreLeases: 0 };
  const world = new GuardCluster(wanted);
  process.once('SIGTERM', () => void world.stop().then(() => process.exit(143)));
  const costs: LeaseCost[] = [];
  try {
    await world.start();
    await world.settled(voters);
    for (const count of counts) {
      wanted.moreLeases = count - 1;
      for (const host of world.hosts) {
        const leases = spread(host.desired().leases);
        host.tell({ kind: 'desired', desired: host.desired({ leases, votersWanted: null }) });
      }
      await held(world, count);
      await measureFor(3_000);
      for (let window = 0; window < windows; window++)
        costs.push(await costOf(world, count, windowMs));
    }
  } finally {
    await world.stop();
  }
  return costs;
}

/**
 * Makes each host the preferred candidate for an equal share of the leases. The planner lease is dropped, because it is
 * not needed once all hosts vote.
 */
function spread(leases: readonly LeaseDesired[]): LeaseDesired[] {
  return leases
    .filter(({ name }) => name !== plannerLease)
    .map((lease, index) => {
      const { candidates } = lease;
      const first = index % candidates.length;
      return { ...lease, candidates: [...candidates.slice(first), ...candidates.slice(0, first)] };
    });
}

async function held(world: GuardCluster, count: number): Promise<void> {
  await eventually(
    () => {
      const active = world.hosts
        .flatMap(({ status }) => status?.leases ?? [])
        .filter(({ state }) => state === 'active').length;
      if (active !== count) throw new Error(`${active} of ${count} leases are held`);
      return true;
    },
    { withinMs: 120_000, everyMs: 200, what: `${count} leases` },
  );
}

interface Reading {
  readonly atMs: number;
  readonly bytes: number;
  readonly messages: number;
  readonly frames: number;
  readonly syncs: number;
  readonly cpuMs: number;
}

async function costOf(world: GuardCluster, leases: number, windowMs: number): Promise<LeaseCost> {
  const before = await read(world);
  await measureFor(windowMs);
  const after = await read(world);
  const seconds = (after.atMs - before.atMs) / 1_000;
  const per = (field: keyof Reading): number => (after[field] - before[field]) / seconds / leases;
  const memory = world.hosts.map(({ pid }) => anonymousMegabytes(pid));
  const lateness = world.hosts.map(({ status }) => status?.counters['latenessMs'] ?? 0);
  return {
    voters: world.hosts.length,
    leases,
    bytes: per('bytes'),
    messages: per('messages'),
    frames: per('frames'),
    syncs: per('syncs'),
    cpuMs: per('cpuMs'),
    anonymousMegabytes: Math.max(...memory),
    latenessMs: Math.max(...lateness),
  };
}

async function read(world: GuardCluster): Promise<Reading> {
  const statuses = await Promise.all(world.hosts.map((host) => host.look()));
  const sum = (name: string): number =>
    statuses.reduce((total, { counters }) => total + (counters[name] ?? 0), 0);
  return {
    atMs: performance.now(),
    bytes: loopbackBytes(world.namespace),
    messages: sum('messages'),
    frames: sum('framesOut'),
    syncs: sum('syncs'),
    cpuMs: world.hosts.reduce((total, { pid }) => total + cpuMsOf(pid), 0),
  };
}

/** Returns the bytes sent over the loopback interface of a network namespace. */
function loopbackBytes(namespace: string): number {
  const text = execFileSync('ip', ['netns', 'exec', namespace, 'cat', '/proc/net/dev']).toString();
  const fields = (/lo:(.*)/.exec(text)?.[1] ?? '').trim().split(/\s+/);
  return Number(fields[8]);
}

/** Returns the CPU time of all threads with nanosecond precision, because clock ticks would be too coarse. */
function cpuMsOf(pid: number): number {
  let totalNs = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`))
    totalNs += Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]);
  return totalNs / 1e6;
}

function anonymousMegabytes(pid: number): number {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8');
  return (Number(/^Pss_Anon:\s+(\d+) kB/m.exec(text)?.[1]) * 1024) / 1e6;
}

const [voters, windowMs, ...counts] = process.argv.slice(2);
const costs = await main({
  voters: Number(voters),
  windowMs: Number(windowMs),
  counts: counts.map(Number),
});
process.stdout.write(`${JSON.stringify(costs)}\n`);
process.exit(0);
