/** Generates the steps that deploy other versions of `shop`: from edited files, from commits, or as image updates. */
import type { SimRandom } from '../sim/sim-random.ts';
import type { Edit } from './edits.ts';
import { composePath, type Feature, type Project } from './projects.ts';
import type { State } from './state.ts';
import { phases, type Step } from './steps.ts';

const confirm = 'project deployments shop --confirm --yes';

/** From seed 10,000 on, the first 100 of every 400. */
export function isDeploymentSeed(seed: number): boolean {
  return seed >= 10_000 && seed % 400 < 100;
}

export function chooseWorkload(random: SimRandom): readonly Feature[] {
  const mount = random.pick<readonly Feature[]>([
    [],
    [],
    ['image-volume'],
    ['image-volume'],
    ['writable-file'],
    ['no-volume'],
  ]);
  return random.chance(0.3) ? [...mount, 'migration'] : mount;
}

/** Offers a version with up to two edits, and usually accepts its data changes. */
export function deployVersion(state: State, random: SimRandom): readonly Step[] {
  const { extras, projects } = state.setup;
  if (state.usable('prod').length === 0) return [];
  const host = random.pick(state.usable('prod')).name;
  const command = (line: string): Step => ({ kind: 'command', host, line, isBackground: false });
  const possible = editsFor(projects[0]!);
  const edits = [
    ...new Set(Array.from({ length: random.pick([0, 1, 1, 1, 2]) }, () => random.pick(possible))),
  ];
  const yes = random.chance(0.8) ? ' --yes' : '';
  const unattended = (): readonly Step[] => [
    random.chance(0.3)
      ? { kind: 'cut deployer', phase: random.pick(phases) }
      : { kind: 'wait', seconds: random.pick([3, 18]) },
    ...(yes === '' ? [] : [command(`${confirm}${random.pick(['', ' --no-wait'])}`)]),
  ];
  if (extras.includes('pushes')) return [{ kind: 'push', edits }, ...unattended()];
  if (extras.includes('registry') && random.chance(0.7)) {
    const publish: Step = {
      kind: 'publish image',
      edits: random.pick<readonly Edit[]>([
        [],
        ['failing'],
        ['moved-volume'],
        ['moved-volume', 'failing'],
      ]),
    };
    const flag = state.setup.method === 'btrfs' ? '' : ' --no-snapshot';
    if (random.chance(0.5)) return [publish, command(`image update shop${flag}${yes}`)];
    return [publish, command(`image auto-update shop${flag} --yes`), ...unattended()];
  }
  const flags = `--no-push --prune${random.pick(['', ' --wait'])}${yes}`;
  return [{ kind: 'edit', edits }, command(`apply -f ${composePath({ name: 'shop' })} ${flags}`)];
}

function editsFor({ features }: Project): readonly Edit[] {
  const own: Partial<Record<Feature, readonly Edit[]>> = {
    'writable-file': ['changed-file', 'changed-file'],
    'image-volume': ['named-volume', 'named-volume', 'spread'],
    'no-volume': ['named-volume', 'spread'],
    migration: ['failing-migration', 'removed-services'],
    'second-volume': ['removed-services'],
  };
  const hasVolume = features.every(
    (one) => !['writable-file', 'image-volume', 'no-volume'].includes(one),
  );
  return [
    ...features.flatMap((one) => own[one] ?? []),
    ...(hasVolume ? (['renamed-volume', 'renamed-volume', 'removed-volume'] as const) : []),
    'renamed-service',
    'failing',
    'crashing',
  ];
}
