/** Commands for the variables of a project. */
import {
  editsConfiguration,
  localFileFlag,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  booleanFlag,
  expectedPlanParam,
  waitFlags,
  listView,
  command,
  section,
  typed,
} from '../../daemon/sdk/commands.ts';
import type { ApplyAnswer } from '../../daemon/sdk/basics.ts';

export interface VariableRow {
  /** Empty for a stored variable of the whole project. */
  readonly service: string;
  readonly name: string;
  /** `file` is promoted, `local` stays in this environment, and `secret` is stored in the vault. */
  readonly origin: 'file' | 'local' | 'secret';
  /** For a secret, the name of the secret. Null if the caller may not read values. */
  readonly value: string | null;
  /** Set if the variable is a setting, which overrides the project's files. */
  readonly isStored?: true;
}

export interface VariablesChanged extends ApplyAnswer {
  /** What was stored, and when it takes effect. */
  readonly notes: readonly string[];
}

const positionals = [
  { name: 'PROJECT', param: 'source', complete: 'project', max: 4_096 },
] as const;

export default section('services', {
  'project variables': command({
    summary: 'List the variables of a project and their origins',
    about: 'Change them with `trellis project set-variables`.',
    ...readOnlyAccess,
    positionals,
    examples: ['trellis project variables shop'],
    answer: typed<readonly VariableRow[]>(),
    view: listView<VariableRow>('no variables', (row) => ({
      SERVICE: row.service || '(project)',
      NAME: row.name,
      ORIGIN: row.origin,
      VALUE: row.value ?? '(hidden)',
      STORED: row.isStored ? 'yes' : '',
    })),
  }),
  'project set-variables': command({
    summary: 'Store or remove variables of a project',
    about:
      'Stored variables take the place of .env in every deployment, also in the first. Values that look secret go to the vault. ' +
      'Pass passwords with --from-file, because other users can see a command line.',
    ...editsConfiguration,
    positionals: [
      ...positionals,
      { name: 'NAME=VALUE', param: 'assignments', isMany: true, isOptional: true, only: 'cli' },
    ],
    flags: [
      localFileFlag('from-file', 'FILE', 'Import a .env file, or - for standard input'),
      stringsFlag('unset', 'NAME', 'Remove a variable (repeatable)', { only: 'cli' }),
      stringFlag('service', 'SERVICE', 'Change the environment of this service only', {
        complete: 'service',
        only: 'cli',
      }),
      stringsFlag('secret', 'NAME', 'Store this variable as a secret (repeatable)', {
        only: 'cli',
      }),
      stringsFlag('plain', 'NAME', 'Keep this variable readable (repeatable)', { only: 'cli' }),
      booleanFlag('dry-run', 'Show what would happen without changing anything'),
      ...waitFlags,
      expectedPlanParam,
    ],
    examples: [
      'trellis project set-variables shop --from-file .env',
      'trellis project set-variables shop MODE=fast --unset DEBUG',
    ],
    answer: typed<VariablesChanged>(),
    view: ({ notes, dryRun }) =>
      [...notes, ...(dryRun ? ['dry run: nothing was changed'] : [])].join('\n'),
    handler: () => import('./cli.ts'),
  }),
});
