/** Explores one seed, or replays one sequence, on simulated machines. */
import { writeSync } from 'node:fs';
import { explore, type Exploration } from '../../explorer/explore.ts';
import { Generator } from '../../explorer/generator.ts';
import { hostCountOf, type Setup } from '../../explorer/setup.ts';
import { shrink } from '../../explorer/shrink.ts';
import { sourceOf, type Sequence, type StepSource } from '../../explorer/steps.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import type { Job, JobResult } from './thread.ts';

export async function runJob(job: Job): Promise<JobResult> {
  // Collecting stacks for expected errors, such as missing files, would take much of the time.
  Error.stackTraceLimit = job.log === undefined ? 0 : 10;
  if (typeof job.run !== 'number') return await replay(job.run, job.log);
  const generator = new Generator(job.run, { isSimulated: true });
  const result = await simulate(generator.setup, (state) => generator.next(state), job.log);
  if (result.violation === null || job.isShrunk === false) return result;
  return { ...result, ...(await shrink(result, replay)) };
}

function replay(sequence: Sequence, log?: Job['log']): Promise<JobResult> {
  return simulate(sequence.setup, sourceOf(sequence), log);
}

async function simulate(setup: Setup, source: StepSource, log: Job['log']): Promise<JobResult> {
  const print = (line: string): void =>
    void writeSync(1, `${(cluster.nowMs() / 1_000).toFixed(3).padStart(8)} ${line}\n`);
  const cluster = new SimulatedCluster(
    hostCountOf(setup),
    log === 'full' ? print : null,
    setup.extras,
  );
  const exploration: Exploration = await cluster.kernel.run(
    explore(cluster, setup, source, log === undefined ? () => undefined : print),
  );
  const { traceHash, kernel } = cluster;
  return { ...exploration, traceHash, simulatedMs: kernel.nowMs, events: kernel.scheduler.steps };
}
