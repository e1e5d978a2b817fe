/**
 * Run `node hunt.ts NAME` in a source tree with one mutant applied. Searches for an invariant violation and prints the
 * result as JSON.
 */
import { Violation } from './checkers/checks.ts';
import { mutants } from './mutants.ts';
import { runLeaseSeed } from './run-lease-seed.ts';
import { scripts } from './scenarios/scripts.ts';
import { storageMutants } from '../storage/mutants.ts';
import { rolloutMutants } from '../turns/mutants.ts';
import { runStorageSeed } from '../storage/run-storage-seed.ts';

const name = process.argv[2];
const isOfStorage = storageMutants.some((one) => one.name === name);
const isOfTurns = rolloutMutants.some((one) => one.name === name);
const mutant = [...mutants, ...storageMutants, ...rolloutMutants].find((one) => one.name === name);
if (mutant === undefined) throw new Error(`no mutant ${name}`);

let steps = 0;
let found = { law: '', how: '', detail: '' };
const { hunt } = mutant;
if (hunt.script !== undefined) {
  const script = (isOfTurns ? (await import('../turns/scripts.ts')).rolloutScripts : scripts)[
    hunt.script
  ];
  if (script === undefined) throw new Error(`no script ${hunt.script}`);
  try {
    script();
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    const law = error instanceof Violation ? error.law : (rolloutInvariantIn(detail) ?? 'script');
    found = { law, how: `script ${hunt.script}`, detail };
  }
} else {
  const first = hunt.first ?? [];
  const seeds = [...first, ...Array.from({ length: hunt.count ?? 0 }, (_, index) => index + 1)];
  for (const seed of seeds) {
    const outcome = isOfStorage
      ? runStorageSeed(seed)
      : isOfTurns
        ? await runTurns(seed)
        : runLeaseSeed(seed, { ...(hunt.options && { options: hunt.options }) });
    steps += outcome.steps;
    if (outcome.law === null || !mutant.falls.includes(outcome.law)) continue;
    found = { law: outcome.law, how: `seed ${seed}`, detail: outcome.failure ?? '' };
    break;
  }
}
const isCaught = mutant.falls.includes(found.law);
console.log(JSON.stringify({ name, isCaught, ...found, steps, ms: 0 }));

/** Loads the rollout simulator only when it is needed, because it imports most of the daemon. */
async function runTurns(seed: number) {
  const { runSeed } = await import('../run-seed.ts');
  const { rolloutTarget } = await import('../turns/rollout-target.ts');
  const { failure, steps = 0 } = runSeed(rolloutTarget, seed);
  return { failure, steps, law: rolloutInvariantIn(failure ?? '') };
}

function rolloutInvariantIn(failure: string): string | null {
  return /\bT\d(?=: )/.exec(failure)?.[0] ?? null;
}
