/**
 * Runs many simulation seeds on all cores, and reports each failure with a command that reproduces it.
 *
 *   npm run sim                                             run a few thousand seeds of every target
 *   npm run sim -- --seeds 20000 --from 100000              run a range of seeds
 *   npm run sim -- --hours 8                                run for eight hours
 *   npm run sim -- --target trellis --seed 123              show one seed's options and trace
 *   npm run sim -- --target trellis --seed 123 --log full   also print every log line
 *   npm run sim -- --target lease --steps 100000000         run until this many events
 *   npm run sim -- --replay FILE                            run the explorer's sequences in a file
 *   npm run sim -- --mutants                                check that every mutant is caught
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker } from 'node:worker_threads';
import { formatFailure } from '../explorer/explore.ts';
import { hostCountOf } from '../explorer/setup.ts';
import { formatSequence, parseSequences } from '../explorer/steps.ts';
import { runMutants } from './lease/mutate.ts';
import { SimulatorThread, type Job as ExplorerJob } from './machines/thread.ts';
import { runAny, targetNames as protocolTargets } from './run-any.ts';
import type { Outcome } from './run-seed.ts';

interface Job {
  readonly target: string;
  readonly seed: number;
}

const explorer = 'explorer';
const targetNames = [...protocolTargets, explorer];
const usage = `npm run sim -- [FLAGS]: Simulate clusters under random faults and check that they converge afterward

  --seeds N        Run N seeds of each target (default 2000)
  --hours H        Run for H hours of real time
  --steps N        Run until N events have been simulated, for targets that count them
  --from N         Start at seed N (default: derived from the current time)
  --target NAME    Run only one target: ${targetNames.join(' or ')}
  --seed X         Run a single seed; add --log full to print every log line
  --replay FILE    Run the explorer's sequences in FILE; --log steps prints the commands' output
  --failures N     Stop after N failures (default 10)
  --workers N      Use N threads (default: one per core)
  --mutants        Check that every mutant is caught; select some with --only NAME,NAME

A failure prints the seed, the commit and the command that reproduces it.
`;
const progressEveryMs = 10_000;

if (isMainThread) await main();
else serve();

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string' },
      hours: { type: 'string' },
      from: { type: 'string' },
      seed: { type: 'string' },
      target: { type: 'string' },
      replay: { type: 'string' },
      failures: { type: 'string', default: '10' },
      log: { type: 'string' },
      workers: { type: 'string' },
      steps: { type: 'string' },
      mutants: { type: 'boolean' },
      only: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(usage);
    return;
  }
  if (values.mutants === true) {
    const areCaught = runMutants(values.only?.split(',') ?? null, (line) => console.log(line));
    console.log(areCaught ? 'every mutant was caught' : 'NOT every mutant was caught');
    process.exitCode = areCaught ? 0 : 1;
    return;
  }
  if (values.replay !== undefined || (values.target === explorer && values.seed !== undefined)) {
    const runs =
      values.replay === undefined
        ? [count('--seed', values.seed)]
        : parseSequences(readFileSync(values.replay, 'utf8'));
    process.exitCode = (await exploreEach(runs, values.log)) ? 0 : 1;
    return;
  }
  const names = values.target === undefined ? targetNames : [values.target];
  for (const name of names)
    if (!targetNames.includes(name))
      throw new Error(`no simulated target ${name}; there are: ${targetNames.join(', ')}`);
  if (values.seed !== undefined) {
    process.exitCode = names
      .filter((name) => name !== explorer)
      .map((name) => runOne(name, count('--seed', values.seed), values.log))
      .includes(false)
      ? 1
      : 0;
    return;
  }
  const hours = values.hours === undefined ? null : Number(values.hours);
  if (hours !== null && !(hours > 0)) throw new Error('--hours takes a positive number');
  process.exitCode = await runMany({
    names,
    seeds:
      hours === null && values.steps === undefined
        ? count('--seeds', values.seeds ?? '2000')
        : Number.POSITIVE_INFINITY,
    steps: values.steps === undefined ? Number.POSITIVE_INFINITY : count('--steps', values.steps),
    from: count('--from', values.from ?? String(Math.floor(Date.now() / 1000))),
    untilMs: hours === null ? Number.POSITIVE_INFINITY : performance.now() + hours * 3_600_000,
    failuresMax: count('--failures', values.failures),
    workers: count('--workers', values.workers ?? String(availableParallelism())),
  });
}

function count(option: string, text: string | undefined): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0)
    throw new Error(`${option} takes a whole number, not '${text}'`);
  return value;
}

/** Runs one seed with verbose output and returns whether it passed. */
function runOne(name: string, seed: number, log: string | undefined): boolean {
  const outcome = runAny(name, seed, log === 'full' ? { print: (line) => console.log(line) } : {});
  console.log(`${name} seed ${seed}: ${JSON.stringify(outcome.swarm)}`);
  if (outcome.failure !== null) console.log(describe(outcome));
  const seconds = Math.round(outcome.simulatedMs / 1000);
  console.log(
    `${outcome.failure === null ? 'passed' : 'FAILED'} after ${seconds} s simulated, trace ${outcome.traceHash}`,
  );
  return outcome.failure === null;
}

/** Runs seeds or sequences of the explorer one at a time, and returns whether all passed. */
async function exploreEach(runs: readonly ExplorerJob['run'][], log?: string): Promise<boolean> {
  await using thread = new SimulatorThread();
  let havePassed = true;
  for (const run of runs) {
    const result = await thread.run({ run, ...((log === 'full' || log === 'steps') && { log }) });
    const passed = `# passed, trace ${result.traceHash}\n${formatSequence(result.sequence)}`;
    console.log(`${result.violation === null ? passed : formatFailure('FAILED', result)}\n`);
    havePassed &&= result.violation === null;
  }
  return havePassed;
}

async function exploreSeed(thread: SimulatorThread, seed: number): Promise<Outcome> {
  const result = await thread.run({ run: seed });
  const { sequence, simulatedMs, traceHash, events } = result;
  return {
    seed,
    target: explorer,
    nodeCount: hostCountOf(sequence.setup) - 1,
    simulatedMs,
    traceHash,
    convergedMs: 0,
    failure: result.violation === null ? null : formatFailure(`seed ${seed}`, result),
    lines: [],
    swarm: sequence.setup,
    steps: events,
  };
}

async function runMany(options: {
  names: readonly string[];
  seeds: number;
  steps: number;
  from: number;
  untilMs: number;
  failuresMax: number;
  workers: number;
}): Promise<number> {
  const startedMs = performance.now();
  const totals = new Map(
    options.names.map((name) => [
      name,
      { seeds: 0, clusterMs: 0, nodeMs: 0, slowestMs: 0, steps: 0 },
    ]),
  );
  const failures: Outcome[] = [];
  let reportedMs = startedMs;
  let steps = 0;
  const jobs = makeJobs(
    options,
    () => failures.length >= options.failuresMax || steps >= options.steps,
  );
  await Promise.all(
    Array.from({ length: options.workers }, () =>
      work(jobs, (outcome) => {
        const total = totals.get(outcome.target);
        if (total === undefined) return;
        total.seeds++;
        total.steps += outcome.steps ?? 0;
        steps += outcome.steps ?? 0;
        total.clusterMs += outcome.simulatedMs;
        total.nodeMs += outcome.simulatedMs * outcome.nodeCount;
        total.slowestMs = Math.max(total.slowestMs, outcome.convergedMs);
        if (outcome.failure !== null) {
          failures.push(outcome);
          console.log(describe(outcome));
        }
        if (performance.now() - reportedMs < progressEveryMs) return;
        reportedMs = performance.now();
        console.log(
          `... ${[...totals].map(([name, total]) => `${name} ${total.seeds}${stepsOf(total.steps)}`).join(', ')}`,
        );
      }),
    ),
  );
  const seconds = (performance.now() - startedMs) / 1000;
  for (const [name, total] of totals) {
    console.log(
      `${name}: ${total.seeds} seeds from ${options.from}, ${hoursOf(total.clusterMs)} cluster-hours ` +
        `(${hoursOf(total.nodeMs)} node-hours) simulated, slowest convergence ${Math.round(total.slowestMs)} ms${stepsOf(total.steps, seconds)}`,
    );
  }
  console.log(
    `${failures.length === 0 ? 'no failure' : `${failures.length} FAILED`} in ${seconds.toFixed(1)} s on ${options.workers} cores`,
  );
  return failures.length === 0 ? 0 : 1;
}

/** Yields seeds for the targets in round-robin order, so that each gets an equal share whenever the run ends. */
function* makeJobs(
  options: { names: readonly string[]; seeds: number; from: number; untilMs: number },
  isOver: () => boolean,
): Generator<Job> {
  for (let index = 0; index < options.seeds; index++) {
    for (const target of options.names) {
      if (isOver() || performance.now() > options.untilMs) return;
      yield { target, seed: options.from + index };
    }
  }
}

/** Runs jobs one at a time until none are left. The explorer needs a thread of its own. */
async function work(jobs: Iterator<Job>, onOutcome: (outcome: Outcome) => void): Promise<void> {
  await using threads = new AsyncDisposableStack();
  let worker: Worker | undefined;
  let machines: SimulatorThread | undefined;
  for (let job = jobs.next(); job.done !== true; job = jobs.next()) {
    if (job.value.target === explorer) {
      machines ??= threads.use(new SimulatorThread());
      onOutcome(await exploreSeed(machines, job.value.seed));
    } else {
      worker ??= threads.use(new Worker(new URL(import.meta.url)));
      worker.postMessage(job.value);
      onOutcome(((await once(worker, 'message')) as [Outcome])[0]);
    }
  }
}

function serve(): void {
  parentPort?.on('message', (job: Job) => {
    parentPort?.postMessage(runAny(job.target, job.seed));
  });
}

function describe(outcome: Outcome): string {
  return [
    `FAILED ${outcome.target} seed ${outcome.seed}, commit ${commit()}, node ${process.version}`,
    outcome.failure ?? '',
    ...outcome.lines.map((line) => `  ${line}`),
    `reproduce: npm run sim -- --target ${outcome.target} --seed ${outcome.seed} --log full`,
    outcome.target === explorer
      ? 'then add the sequence to test/explorer/sequences.txt'
      : `then add '${outcome.target} ${outcome.seed}' to ${outcome.target === 'lease' ? 'test/sim/lease/seeds.txt' : 'test/sim/seeds.txt'}`,
  ].join('\n');
}

function commit(): string {
  try {
    return execFileSync('git', ['rev-parse', '--short', 'HEAD'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim();
  } catch {
    // Git history is unavailable, as in a source release, so the commit is unknown.
    return 'unknown';
  }
}

function stepsOf(steps: number, seconds?: number): string {
  if (steps === 0) return '';
  const rate = seconds === undefined ? '' : `, ${Math.round(steps / seconds)} a second`;
  return `, ${steps} steps${rate}`;
}

function hoursOf(ms: number): string {
  return (ms / 3_600_000).toFixed(1);
}
