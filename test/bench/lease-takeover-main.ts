/**
 * Measures `lease-takeover` in a separate process, with three guard processes in a network namespace and no engine or
 * daemon. It simulates a power cut by killing the holder's guard and workload, and waits until another host's cgroup
 * gate opens. Prints the results as JSON. Arguments: the number of power cuts, the time limit in seconds, and the
 * workload executable.
 */
import { eventually, measureFor } from '../await.ts';
import { monotonicMs, proofOf, sizeOf } from '../testbed/exclusive-proof.ts';
import { GuardCluster, webLease, type GuardHost } from '../testbed/guard-hosts.ts';

export interface Takeovers {
  /** The times from the kill until the next holder's gate was open. */
  readonly openMs: readonly number[];
  /** The times from the kill until the next holder's workload wrote its first line. */
  readonly writtenMs: readonly number[];
  /** The part of `openMs` spent waiting for the dead host's last grant to expire, as reported by the remaining guards. */
  readonly lapsedMs: readonly number[];
  /** Any evidence that two workloads ran at the same time. */
  readonly overlaps: readonly string[];
}

interface Cut {
  readonly openMs: number;
  readonly writtenMs: number;
  readonly lapsedMs: number;
}

const hosts = 3;
/** The lease renewal interval. The kill happens at a random point within it. */
const renewMs = 400;
const withinMs = 30_000;

async function main(options: {
  cuts: number;
  secondsMax: number;
  workload: string;
}): Promise<Takeovers> {
  const { cuts, secondsMax, workload } = options;
  const world = new GuardCluster({ count: hosts, workload });
  process.once('SIGTERM', () => void world.stop().then(() => process.exit(143)));
  const found: Cut[] = [];
  const overlaps: string[] = [];
  const untilMs = monotonicMs() + secondsMax * 1_000;
  try {
    await world.start();
    let offset = 0;
    while (found.length < cuts && (found.length === 0 || monotonicMs() < untilMs)) {
      found.push(await cutOnce(world));
      const proof = proofOf(world.journal, offset);
      overlaps.push(...proof.overlaps, ...proof.falls);
      // Read the last lines again next time, so that overlaps with the following lines are detected.
      offset = Math.max(offset, sizeOf(world.journal) - overlapBytes);
    }
  } finally {
    await world.stop();
  }
  return {
    openMs: found.map(({ openMs }) => openMs),
    writtenMs: found.map(({ writtenMs }) => writtenMs),
    lapsedMs: found.map(({ lapsedMs }) => lapsedMs),
    overlaps,
  };
}

/** About ten seconds of output from one writer. */
const overlapBytes = 10 * 1_000 * 30;

async function cutOnce(world: GuardCluster): Promise<Cut> {
  const holder = await waitUntilSettled(world);
  await measureFor(Math.random() * renewMs);
  const epoch = holder.lease()?.epoch ?? 0;
  const before = sizeOf(world.journal);
  const others = world.hosts.filter((host) => host !== holder);
  const opened = untilOpen(others, epoch);
  const cutMs = monotonicMs();
  holder.kill();
  const lapsedMs = Math.max(...(await Promise.all(others.map(lapseMs))));
  const openMs = await opened;
  const firstMs = await eventually(
    () => proofOf(world.journal, before).tenures.find((one) => one.epoch > epoch)?.firstMs,
    { withinMs, everyMs: 10, what: 'the next workload writes' },
  );
  return { openMs: openMs - cutMs, writtenMs: firstMs - cutMs, lapsedMs: lapsedMs - cutMs };
}

/** Waits until every guard is running and voting, and one holds the lease and has renewed it. */
async function waitUntilSettled(world: GuardCluster): Promise<GuardHost> {
  for (const host of world.hosts) if (!host.isUp) host.reboot();
  await Promise.all(world.hosts.map((host) => host.waitUntilConnected()));
  await world.settled(hosts);
  const holder = await world.holding();
  await holder.renewed();
  return holder;
}

/** Resolves to the time at which one of these hosts reports an open gate under a higher epoch. */
function untilOpen(hosts: readonly GuardHost[], epoch: number): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  const limit = setTimeout(() => reject(new Error('no host took over')), withinMs);
  for (const host of hosts)
    host.onNotice = (notice) => {
      if (notice.kind !== 'open' || notice.name !== webLease || notice.epoch <= epoch) return;
      clearTimeout(limit);
      resolve(monotonicMs());
    };
  return promise;
}

/** Returns the time at which this voter's grant to the dead host expires. */
async function lapseMs(host: GuardHost): Promise<number> {
  const status = await host.look();
  const lease = status.leases.find(({ name }) => name === webLease);
  return monotonicMs() + (lease?.holder?.remainMs ?? 0);
}

const [cuts, secondsMax, workload] = process.argv.slice(2);
const takeovers = await main({
  cuts: Number(cuts),
  secondsMax: Number(secondsMax),
  workload: workload as string,
});
process.stdout.write(`${JSON.stringify(takeovers)}\n`);
process.exit(0);
