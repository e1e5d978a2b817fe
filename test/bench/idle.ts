/** Measures the memory and CPU of Trellis and Nomad in the same period, with ten containers each per host and no requests. */
import { performance } from 'node:perf_hooks';
import { measureFor } from '../await.ts';
import { watchLoad, type BenchContext } from './context.ts';
import { type BundleCluster, processUsage, type ProcessUse } from './daemons.ts';
import { untilRunning } from './engine-api.ts';
import { Nomad } from './nomad.ts';
import { figureOf, isWithin, type Figure } from './row.ts';

type Process = 'daemon' | 'guard' | 'nomad';
type Sample = Readonly<Record<Process, readonly ProcessUse[]>>;

export const idleContainers = 10;

export async function measureIdle(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const { hosts } = cluster.bed;
  const nomad = await Nomad.form(hosts);
  for (let n = 0; n < idleContainers; n++)
    await nomad.createService(`resting${n}`, { isOnEveryHost: true });
  await untilRunning(hosts, 'resting', idleContainers * hosts.length, 120_000);
  const guards = await Promise.all(hosts.map(({ index }) => cluster.guardPid(index)));
  const sample = async (): Promise<Sample> => ({
    daemon: await Promise.all(
      hosts.map((host) => processUsage(host, cluster.daemon(host.index).pid)),
    ),
    guard: await Promise.all(hosts.map((host) => processUsage(host, guards[host.index] ?? 0))),
    nomad: await nomad.usage(),
  });
  await measureFor(context.pick(30_000, 10_000));
  const { result, load } = await watchLoad(async () => {
    const before = await sample();
    const startMs = performance.now();
    await measureFor(context.pick(60_000, 20_000));
    return { before, after: await sample(), tookMs: performance.now() - startMs };
  });
  await nomad.removeAll();
  await nomad.dissolve();

  const { before, after, tookMs } = result;
  const total = (of: readonly Process[], value: (who: Process, host: number) => number): Figure =>
    figureOf(hosts.map(({ index }) => of.reduce((sum, who) => sum + value(who, index), 0)));
  const cpu = (...of: Process[]): Figure =>
    total(of, (who, i) => (100 * (after[who][i]!.cpuMs - before[who][i]!.cpuMs)) / tookMs);
  const memory = (...of: Process[]): Figure => total(of, (who, i) => after[who][i]!.pssMegabytes);
  const anonymous = (...of: Process[]): Figure =>
    total(of, (who, i) => after[who][i]!.anonymousMegabytes);
  if (context.wants('rss-idle'))
    context.report('rss-idle', {
      ours: anonymous('daemon', 'guard'),
      peers: { [nomad.name]: anonymous('nomad') },
      ok: isWithin(anonymous('daemon', 'guard'), 100),
      note: `the guard's part is ${anonymous('guard').median} MB; with mapped files, Trellis has ${memory('daemon', 'guard').median} MB and Nomad ${memory('nomad').median} MB; ${load.words}`,
    });
  if (context.wants('rss-idle-guard'))
    context.report('rss-idle-guard', { ours: memory('guard'), ok: isWithin(memory('guard'), 45) });
  if (!context.wants('cpu-idle')) return;
  const ours = cpu('daemon', 'guard');
  context.report('cpu-idle', {
    ours,
    peers: { [nomad.name]: cpu('nomad') },
    ok: isWithin(ours, 1.5),
    note: `over ${Math.round(tookMs / 1_000)} s, including child processes; the guard's part is ${cpu('guard').median}; ${load.words}`,
  });
}
