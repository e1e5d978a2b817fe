/** Commands for the variables of a project. */
import { changes, editFlags, reads } from '../../daemon/cli/flags.ts';
import { listView } from '../../daemon/cli/layout.ts';
import { command, section, typed } from '../../daemon/sdk/commands.ts';
import type { ApplyAnswer } from '../../daemon/sdk/answers.ts';

export interface VariableRow {
  readonly service: string;
  readonly name: string;
  /** `file` is promoted, `local` stays in this environment, and `secret` is stored in the vault. */
  readonly origin: 'file' | 'local' | 'secret';
  /** For a secret, the name of the secret. Null if the caller may not read values. */
  readonly value: string | null;
}

const positionals = [
  { name: 'PROJECT', param: 'source', complete: 'project', max: 4_096 },
] as const;

export default section('services', {
  'project variables': command({
    summary: 'List the variables of a project and their origins',
    about:
      'Change a variable with `trellis service update`, or a secret with `trellis secret put`.',
    ...reads,
    positionals,
    examples: ['trellis project variables shop'],
    answer: typed<readonly VariableRow[]>(),
    view: listView<VariableRow>('no variables', (row) => ({
      SERVICE: row.service,
      NAME: row.name,
      ORIGIN: row.origin,
      VALUE: row.value ?? '(hidden)',
    })),
  }),
  'project set-variables': command({
    summary: 'Change variables and secrets of a project in one edit',
    ...changes,
    positionals,
    flags: editFlags,
    answer: typed<ApplyAnswer>(),
  }),
});
