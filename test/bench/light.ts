/**
 * Benchmarks of real daemons on hosts without container engines: how fast an edit propagates, and how much traffic an
 * idle cluster sends.
 */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { measureFor } from '../await.ts';
import { measureWithRetry, type BenchContext, type Measured, type BenchGroup } from './context.ts';
import { BundleCluster, call } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';

export const lightFamily: BenchGroup = {
  ids: ['edit-visible-5', 'bytes-idle'],
  run: async (context) => {
    context.say('five daemons without container engines');
    const cluster = await BundleCluster.make(context, {
      hosts: 5,
      engines: false,
      ownBundles: false,
    });
    try {
      if (context.wants('edit-visible-5')) {
        for (let index = 1; index < 5; index++) await cluster.login(index);
        context.report(
          'edit-visible-5',
          await measureWithRetry(() => editVisible5(context, cluster)),
        );
      }
      if (!context.wants('bytes-idle')) return;
      context.say('adding five more daemons');
      while (cluster.bed.hosts.length < 10) await cluster.grow();
      await cluster.waitReady(10);
      // Wait for five voters. Until then, a voter is added and announced every few seconds, which would add traffic.
      await cluster.waitVoters(5);
      context.report('bytes-idle', await measureWithRetry(() => bytesIdle(context, cluster)));
    } finally {
      await cluster.destroy();
    }
  },
};

const edits = 510;
const warmUpEdits = 20;
const spreadWithinMs = 20_000;
/** The polling interval per host. It is the measurement error, and is long enough not to load the daemons much. */
const pollEveryMs = 2;

interface HostAnswer {
  readonly meta: Readonly<Record<string, string>>;
}

/** Makes edits through each host's API in rotation, and measures the time until every other host's API shows them. */
async function editVisible5(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const sockets = cluster.bed.hosts.map((host) => cluster.socket(host.index));
  const samples: number[] = [];
  const acknowledged: number[] = [];
  for (let edit = 0; edit < edits + warmUpEdits; edit++) {
    const from = edit % sockets.length;
    const value = `v${edit}`;
    const start = performance.now();
    await call(sockets[from] as string, 'host/set', { host: 'h1', pairs: [`bench=${value}`] });
    const acknowledgedMs = performance.now() - start;
    // Start polling only now. Other hosts receive the edit after it is on disk and acknowledged, so earlier polling
    // would only waste CPU time.
    const others = sockets.filter((_, index) => index !== from);
    const seen = Promise.all(others.map((socket) => untilSeen(socket, value, start)));
    const visibleMs = Math.max(...(await seen));
    if (edit < warmUpEdits) continue;
    acknowledged.push(acknowledgedMs);
    samples.push(visibleMs);
  }
  const disk = await diskSyncs(await context.dir());
  const ours = figureOf(samples);
  const acks = figureOf(acknowledged);
  const note = `acknowledged after ${acks.median} ms (p99 ${acks.p99}); fdatasync of 4 kB on this disk: ${disk.median} ms, p99 ${disk.p99}; polled every ${pollEveryMs} ms`;
  return { ours, ok: isWithin(ours, 100, 'p99'), note };
}

async function untilSeen(socket: string, value: string, startMs: number): Promise<number> {
  for (;;) {
    const host = await call<HostAnswer>(socket, 'host/show', { host: 'h1' });
    const atMs = performance.now() - startMs;
    if (host.meta['bench'] === value) return atMs;
    if (atMs > spreadWithinMs)
      throw new Error(`an edit was not visible within ${spreadWithinMs} ms`);
    await pause(pollEveryMs);
  }
}

/** Measures the disk's fdatasync time, which every acknowledged edit has to wait for. */
async function diskSyncs(dir: string): Promise<ReturnType<typeof figureOf>> {
  const file = await open(join(dir, 'syncs'), 'w');
  const block = Buffer.alloc(4096);
  const samples: number[] = [];
  try {
    for (let i = 0; i < 500; i++) {
      const start = performance.now();
      await file.write(block);
      await file.datasync();
      samples.push(performance.now() - start);
    }
  } finally {
    await file.close();
  }
  return figureOf(samples);
}

/** Measures the bytes that each host's interface sends, including all headers. */
async function bytesIdle(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const settleMs = context.pick(20_000, 8_000);
  const windowMs = context.pick(60_000, 20_000);
  const read = () =>
    Promise.all(
      cluster.bed.hosts.map(async (host) => {
        const text = await host.mustExec('cat /sys/class/net/eth0/statistics/tx_bytes');
        return { bytes: Number(text), atMs: performance.now() };
      }),
    );
  await measureFor(settleMs);
  const before = await read();
  await measureFor(windowMs);
  const after = await read();
  const perSecond = after.map(({ bytes, atMs }, index) => {
    const first = before[index] as (typeof before)[number];
    return ((bytes - first.bytes) * 1_000) / (atMs - first.atMs);
  });
  const ours = figureOf(perSecond);
  const note = `bytes sent over ${windowMs / 1_000} s, including Ethernet, IP and TCP headers; the same amount is received`;
  return { ours, ok: isWithin(ours, 2_000), note };
}
