/** Generates the clusters and the deployments of projects that share a tag, a network and a domain. */
import type { SimRandom } from '../sim/sim-random.ts';
import { commandEffectMs } from './neighbors.ts';
import { composePath, projectNames, type Feature, type Project } from './projects.ts';
import type { Extra, Setup } from './setup.ts';
import type { State } from './state.ts';
import type { Step } from './steps.ts';

export function isSharingSeed(seed: number): boolean {
  return seed >= 70_000 && seed < 80_000;
}

export function sharingSetup(seed: number, random: SimRandom, isSimulated: boolean): Setup {
  const simulated: readonly (readonly Extra[])[] = [[], ['level9'], [], ['backups'], []];
  const projects = projectNames.slice(0, random.chance(0.25) ? 3 : 2).map((name): Project => {
    const optional: readonly Feature[] = ['replicas', 'shared-network', 'second-volume'];
    return {
      name,
      features: [
        'secret',
        ...optional.filter(() => random.chance(0.1)),
        'shared-domain',
        ...(name === 'blog' ? (['uses-shop'] as const) : []),
      ],
    };
  });
  return {
    layout: random.pick(['one', 'two', 'two', 'witness', 'witness', 'three'] as const),
    hasStaging: false,
    method: random.chance(0.15) ? 'rsync' : 'btrfs',
    extras: ['sharing', ...(isSimulated ? simulated[seed % simulated.length]! : [])],
    projects,
  };
}

/** Raises the feature level, and confirms the isolation of one project. */
export function raiseLevel(_: State, { name }: Project): readonly Step[] {
  const command = (line: string): Step => ({
    kind: 'command',
    host: 'any',
    line,
    isBackground: false,
  });
  return [
    command('env set level 10 --yes'),
    { kind: 'wait', seconds: commandEffectMs / 1_000 },
    command(`project isolate ${name} --yes`),
  ];
}

/** Rebuilds the shared tag, in the registry or on one host, and deploys one project. */
export function deployRebuild(state: State, project: Project, random: SimRandom): readonly Step[] {
  if (state.usable('prod').length === 0) return [];
  const host = random.pick(state.usable('prod')).name;
  const isLocal = random.chance(0.5);
  const line = `apply -f ${composePath(project)}${isLocal ? '' : ' --pull'} --yes`;
  return [
    { kind: 'publish image', edits: [] },
    ...(isLocal ? [{ kind: 'docker pull', host } as const] : []),
    { kind: 'command', host, line, isBackground: random.chance(0.2) },
  ];
}
