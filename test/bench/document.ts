/** Benchmarks a large configuration: 10,000 services on one real daemon from the release bundle. */
import { performance } from 'node:perf_hooks';
import { measureFor } from '../await.ts';
import { runChild } from './child.ts';
import { measureWithRetry, type BenchContext, type Measured, type BenchGroup } from './context.ts';
import { BundleCluster, call, untilReady, processUsage } from './daemons.ts';
import type { LoadedDocument } from './document-main.ts';
import { figureOf, isWithin } from './row.ts';

export const documentFamily: BenchGroup = {
  ids: ['config-load-10000', 'config-edit-10000'],
  run: async (context) => {
    context.say('a configuration with 10,000 services');
    const cluster = await BundleCluster.make(context, {
      hosts: 1,
      engines: false,
      ownBundles: true,
    });
    try {
      await fill(cluster);
      const memory = await memoryAfterRestart(cluster);
      if (context.wants('config-edit-10000'))
        context.report(
          'config-edit-10000',
          withMemory(await measureWithRetry(() => measureEdits(context, cluster)), memory),
        );
      if (context.wants('config-load-10000'))
        context.report(
          'config-load-10000',
          withMemory(await measureWithRetry(() => measureLoad(context, cluster)), memory),
        );
    } finally {
      await cluster.destroy();
    }
  },
};

const services = 10_000;
/** The services are split across files because an edit is limited to 1 MiB. */
const files = 2;
const memoryLimitMegabytes = 200;

function fileText(file: number): string {
  const each = services / files;
  const lines = Array.from({ length: each }, (_, index) => {
    const n = file * each + index;
    // Each service has seven fields, counting its kind, name and source.
    return `  s${n}: { role: web, image: "demo/app:${n % 50}", count: { perRole: { min: 1, max: 2 } } }`;
  });
  return `apiVersion: trellis/v1\nservices:\n${lines.join('\n')}\n`;
}

export async function fill(cluster: BundleCluster): Promise<void> {
  for (let file = 0; file < files; file++) {
    const result = await call<{ changed: number }>(cluster.socket(0), 'desired/apply', {
      text: fileText(file),
      fileName: `part${file}.yaml`,
      source: `part${file}`,
      noPlan: true,
      noPush: true,
    });
    if (result.changed === 0) throw new Error('the services were not written');
  }
}

interface Memory {
  readonly pssMegabytes: number;
  readonly words: string;
}

/** Restarts the daemon and measures its memory. A graceful stop writes the snapshot that the next start loads. */
async function memoryAfterRestart(cluster: BundleCluster): Promise<Memory> {
  await cluster.stopDaemon(0);
  const start = performance.now();
  const daemon = await cluster.startDaemon(0);
  await untilReady(cluster.socket(0));
  const readyMs = Math.round(performance.now() - start);
  await measureFor(5_000);
  const use = await processUsage(cluster.bed.host(0), daemon.pid);
  const megabytes = Math.round(use.pssMegabytes);
  return {
    pssMegabytes: use.pssMegabytes,
    words: `the daemon uses ${megabytes} MB (PSS), and is ready ${readyMs} ms after a restart`,
  };
}

let attempts = 0;

/** Measures edits through the API, including parsing, validation, authorization, signing, applying and writing to disk. */
async function measureEdits(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const samples: number[] = [];
  // Use a new value for each attempt, so that every edit is a real change even when the measurement is repeated.
  attempts++;
  const count = context.pick(500, 100);
  for (let edit = 0; edit < count + 10; edit++) {
    const start = performance.now();
    const { changed } = await call<{ changed: number }>(cluster.socket(0), 'service/scale', {
      service: `s${(edit * 37) % services}`,
      count: `1-${2 + attempts}`,
      noPlan: true,
    });
    if (changed === 0) throw new Error('an edit changed nothing');
    if (edit >= 10) samples.push(performance.now() - start);
  }
  const ours = figureOf(samples);
  const use = await processUsage(cluster.bed.host(0), cluster.daemon(0).pid);
  const megabytes = Math.round(use.pssMegabytes);
  const note = `using \`service scale\` over the socket, without planning; the daemon uses ${megabytes} MB (PSS) after ${count} edits`;
  return { ours, ok: isWithin(ours, 25) && megabytes < memoryLimitMegabytes, note };
}

/** Measures loading the configuration in a fresh process each time, as at daemon startup. */
async function measureLoad(context: BenchContext, cluster: BundleCluster): Promise<Measured> {
  const { clusterId } = await cluster.json<{ clusterId: string }>(0, ['info']);
  await cluster.stopDaemon(0);
  const samples: number[] = [];
  const cpu: number[] = [];
  const stateDir = `${cluster.bed.host(0).rootPath}/var/lib/trellis`;
  try {
    for (let round = 0; round < context.pick(12, 4); round++) {
      const loaded = await runChild<LoadedDocument>('document-main.ts', [stateDir, clusterId], {
        flags: ['--max-semi-space-size=1'],
        timeoutMs: 60_000,
      });
      if (loaded.services !== services) throw new Error(`${loaded.services} services were loaded`);
      samples.push(loaded.loadMs);
      cpu.push(loaded.cpuMs);
    }
  } finally {
    await cluster.startDaemon(0);
  }
  const ours = figureOf(samples);
  const note = `each load in a fresh process; ${figureOf(cpu).median} ms of CPU time, including V8's helper threads`;
  return { ours, ok: isWithin(ours, 600), note };
}

function withMemory(measured: Measured, memory: Memory): Measured {
  const words = measured.note === undefined ? memory.words : `${memory.words}; ${measured.note}`;
  return {
    ...measured,
    ok: measured.ok && memory.pssMegabytes < memoryLimitMegabytes,
    note: words,
  };
}
