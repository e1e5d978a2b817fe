/** Reduces a failing sequence until no step can be left out, and no part of its setup simplified. */
import type { Exploration } from './explore.ts';
import { layouts, type Setup } from './setup.ts';
import type { Sequence } from './steps.ts';

export async function shrink(
  failed: Exploration,
  replay: (sequence: Sequence) => Promise<Exploration>,
): Promise<Pick<Exploration, 'sequence' | 'violation'>> {
  let best = failed;
  const attempt = async (candidate: Sequence): Promise<boolean> => {
    const result = await replay(candidate);
    if (result.violation?.check !== failed.violation?.check) return false;
    best = result;
    return true;
  };
  for (let before: Exploration | null = null; before !== best;) {
    before = best;
    for (const simplify of simplifications) {
      const setup = { ...best.sequence.setup, ...simplify(best.sequence.setup) };
      if (JSON.stringify(setup) !== JSON.stringify(best.sequence.setup))
        await attempt({ ...best.sequence, setup });
    }
    for (let index = best.sequence.steps.length - 1; index >= 0; index--) {
      const { setup, steps } = best.sequence;
      const step = steps[index];
      if (step === undefined || (await attempt({ setup, steps: steps.toSpliced(index, 1) })))
        continue;
      if (step.kind === 'command' && step.isBackground)
        await attempt({ setup, steps: steps.with(index, { ...step, isBackground: false }) });
    }
  }
  return { sequence: best.sequence, violation: best.violation };
}

const simplifications: readonly ((setup: Setup) => Partial<Setup>)[] = [
  ({ projects }) => ({ hasStaging: false, projects: projects.slice(0, 1) }),
  ({ projects }) => ({ projects: projects.slice(0, 2) }),
  ({ projects }) => ({ projects: projects.map(({ name }) => ({ name, features: [] })) }),
  () => ({ extras: [] }),
  ({ extras }) => ({ extras: extras.slice(0, 1) }),
  () => ({ method: 'btrfs' }),
  ({ layout }) => (layouts[layout].data > 3 ? { layout: 'three' } : {}),
];
