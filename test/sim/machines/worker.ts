/** The thread that runs the explorer on simulated machines. It replaces Node.js's I/O before it loads the product. */
import { enableCompileCache, flushCompileCache } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import { parentPort } from 'node:worker_threads';
import { replaceGlobals } from './globals.ts';
import { preloadModules, replaceModules } from './module-hooks.ts';
import type { DamageJob, Job, Script } from './thread.ts';

// Most of the product's code runs too rarely to be optimized, so keep it compiled.
setFlagsFromString('--always-sparkplug');
setFlagsFromString('--no-flush-bytecode');
// Otherwise, every 64 MB of messages would start a collection of all machines' memory.
setFlagsFromString('--external-memory-accounted-in-global-limit');
enableCompileCache();
replaceModules();
replaceGlobals();
const { runJob } = await import('./run-job.ts');
const { runDamage } = await import('./run-damage.ts');
const { runScript } = await import('./run-script.ts');
const { runCase } = await import('./btrfs/run-case.ts');
// `programs.ts` imports it on demand.
await import('./provider.ts');
await preloadModules();
flushCompileCache();

function start(job: Job | Script | DamageJob | string): Promise<unknown> {
  if (typeof job === 'string') return runCase(job);
  return 'steps' in job ? runScript(job) : 'layout' in job ? runDamage(job) : runJob(job);
}

parentPort?.on('message', (job: Parameters<typeof start>[0]) => {
  void start(job).then((result) => parentPort?.postMessage(result));
});
