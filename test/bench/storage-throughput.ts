/**
 * Measures PostgreSQL's peak throughput on replicated storage, and with each part of replication turned off. The
 * server and pgbench share one core and the standby has the other, as if it were another machine.
 */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { measureFor } from '../await.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, type Figure } from './row.ts';
import { databaseHosts, env, fileOf, prepare, start, startPlain } from './storage-database.ts';
import { primaryOf, untilReplicated } from './storage-helpers.ts';

const [name, port] = ['snapshots', 5442];

export const storageThroughputFamily: BenchGroup = {
  ids: ['storage-tps'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, databaseHosts);
    try {
      await prepare(cluster);
      await measure(context, cluster);
    } finally {
      await cluster.destroy();
    }
  },
};

async function measure(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const { client } = await start(cluster, name, port);
  const primary = await primaryOf(cluster, name);
  const standby = cluster.bed.host(3 - primary.index);
  const plain = await startPlain(client, primary);
  await cluster.login(primary.index);
  const configure = (more: string) =>
    cluster.mustApply(primary.index, fileOf(name, port, more), ['--source', name, '--yes']);
  // Both servers are reached directly, because the private network has its own benchmarks.
  const peak = async (to: number): Promise<number> => {
    const command = `taskset -c 0 pgbench -h ${primary.ip} -p ${to} -n -c 8 -T 12`;
    const report = await client.mustExec(command, { env, timeoutMs: 120_000 });
    return Math.round(Number(/tps = ([\d.]+)/.exec(report)?.[1]));
  };
  const rounds: Record<'plain' | 'replicated' | 'snapshots' | 'copyOnWrite', number>[] = [];
  while (rounds.length < context.pick(3, 1)) {
    await untilReplicated(cluster, name);
    // The third host's own daemon and guard belong to neither side.
    await Promise.all([pin(primary, 0), pin(standby, 1), pin(client, 1)]);
    const round = { plain: await peak(plain.port), replicated: await peak(port) };
    await cluster.stopDaemon(standby.index);
    const snapshots = await peak(port);
    await configure(', interval: 1m');
    rounds.push({ ...round, snapshots, copyOnWrite: await peak(port) });
    context.say(JSON.stringify(rounds.at(-1)));
    await configure('');
    await cluster.startDaemon(standby.index);
    // Until the standby reports again, it appears to be in sync.
    await measureFor(5_000);
  }
  const share = (kind: keyof (typeof rounds)[number]): Figure =>
    figureOf(rounds.map((one) => (100 * one[kind]) / one.plain));
  context.report('storage-tps', {
    ours: share('replicated'),
    peers: { 'without sending': share('snapshots'), 'copy-on-write alone': share('copyOnWrite') },
    ok: (share('replicated').median ?? 0) >= 55,
    note: `${figureOf(rounds.map((one) => one.plain)).median} transactions per second on a plain volume`,
  });
}

/** Ignores failures, because processes may exit in the meantime. */
async function pin(host: LocalHost, core: number): Promise<void> {
  const script = `cd /proc; for pid in [0-9]*; do taskset -acp ${core} $pid; done >/dev/null`;
  await host.exec(script, { timeoutMs: 60_000 });
}
