/** The commands that create, order and remove environments. */
import type { ChainAnswer, EnvCreated } from '../../answers/env.ts';
import { command, section, typed } from '../command.ts';
import { booleanFlag, dryRunFlag, mutation } from '../flags.ts';

const nameArg = { name: 'NAME', param: 'name', isName: true } as const;
const neighborFlag = { kind: 'string', value: 'E', complete: 'env', isName: true } as const;
const rules = { ...mutation('admin'), otherEnv: 'refuse' } as const;

function chainLine({ chain }: ChainAnswer): string {
  return `chain: ${chain.length === 0 ? 'none' : chain.join(' → ')}`;
}

export const environmentCommands = section('leases', {
  'env create': command({
    summary: 'Create an environment, such as staging',
    about:
      'An environment is a set of hosts with its own configuration and secrets. Without --before or --after, it is outside the chain, ' +
      'and can be managed only on its own hosts.',
    ...rules,
    positionals: [nameArg],
    flags: [
      {
        ...neighborFlag,
        name: 'before',
        summary: "Put it before E in the chain, and start with E's definitions",
      },
      { ...neighborFlag, name: 'after', summary: 'Put it after E in the chain' },
      booleanFlag('empty', 'Do not copy any definitions'),
      dryRunFlag,
    ],
    examples: ['trellis env create staging --before prod', 'trellis env create qa --after staging'],
    isClusterWide: true,
    answer: typed<EnvCreated>(),
    view: (data) =>
      [
        `created environment ${data.name}`,
        chainLine(data),
        ...data.notes,
        `add its first host with \`trellis invite --env ${data.name}\``,
      ].join('\n'),
  }),
  'env chain': command({
    summary: 'Set the order of the environments, earliest first',
    about:
      'A host can act in the environments before its own with --env, and never in later ones. Run this command on a host of the last ' +
      'environment. To remove the chain, list only that environment.',
    ...rules,
    positionals: [
      { ...nameArg, param: 'names', complete: 'env', isMany: true, countMin: 1, countMax: 64 },
    ],
    flags: [dryRunFlag],
    examples: ['trellis env chain qa staging prod'],
    isClusterWide: true,
    answer: typed<ChainAnswer>(),
    view: chainLine,
  }),
  'env rm': command({
    summary: 'Remove an environment that has no hosts',
    about:
      'Its configuration is kept, and returns if you create an environment with the same name.',
    ...rules,
    positionals: [{ ...nameArg, complete: 'env' }],
    flags: [dryRunFlag],
    examples: ['trellis env rm qa', 'trellis env rm staging --json'],
    isClusterWide: true,
    answer: typed<ChainAnswer>(),
    view: (data) => `removed the environment\n${chainLine(data)}`,
  }),
});
