/** Runs one seed of any simulation target, including the lease and storage simulators. */
import { runLeaseSeed } from './lease/run-lease-seed.ts';
import { runSeed, type Outcome } from './run-seed.ts';
import { runStorageSeed } from './storage/run-storage-seed.ts';
import { targetNamed, targets } from './targets.ts';

export const targetNames: readonly string[] = [
  ...targets.map(({ name }) => name),
  'lease',
  'storage',
];

/** The number of log lines to show when a lease simulation fails. */
const linesMax = 80;

export function runAny(
  name: string,
  seed: number,
  options: { print?: (line: string) => void } = {},
): Outcome {
  if (name === 'storage') {
    const outcome = runStorageSeed(seed, options);
    const { hostCount, starts } = outcome;
    const rest = { target: name, nodeCount: hostCount, traceHash: '', convergedMs: 0 };
    return { ...outcome, ...rest, swarm: { hostCount, starts } };
  }
  if (name !== 'lease') return runSeed(targetNamed(name), seed, options);
  const outcome = runLeaseSeed(seed, options);
  const lines: string[] = [];
  if (outcome.failure !== null && options.print === undefined) {
    // Run the seed again to collect its log, which the first run does not record.
    runLeaseSeed(seed, {
      print: (line) => {
        lines.push(line);
        if (lines.length > linesMax) lines.shift();
      },
    });
  }
  return {
    seed,
    target: 'lease',
    nodeCount: outcome.options.hostCount,
    simulatedMs: outcome.simulatedMs,
    traceHash: outcome.traceHash,
    convergedMs: outcome.convergedMs,
    failure: outcome.failure,
    lines,
    swarm: outcome.options,
    steps: outcome.steps,
  };
}
