import {
  booleanFlag,
  editsConfiguration,
  expectedPlanParam,
  waitFlags,
} from '../../daemon/commands/flags.ts';
import { shippedNames } from './names.ts';
import { applyReport } from '../../daemon/commands/views/desired.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { fileFlags } from '../../daemon/commands/core/desired.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';

const file = { kind: 'string', value: 'FILE', complete: 'file' } as const;
const named = { kind: 'string', value: 'NAME', isName: true } as const;

export default section('desired state', {
  import: command({
    summary: 'Deploy a signed package or a shipped data service',
    about: `PACKAGE is a Compose or desired-state file, its HTTPS URL, or one of ${shippedNames.join(', ')}. A file needs a signature in PACKAGE.sig from one of its role's signers. For a Compose file, --set sets variables.`,
    ...editsConfiguration,
    privilege: 'depends',
    positionals: [{ name: 'PACKAGE', param: 'name', complete: 'file', min: 1, max: 200 }],
    flags: [
      { ...named, name: 'role', complete: 'role', summary: 'Override the preferred role' },
      { ...named, name: 'project', summary: 'Name of the project to create or update' },
      booleanFlag('unsigned', 'Do not require an approved signer (admins)'),
      { ...file, name: 'hints', summary: 'Hints to merge over a Compose package' },
      { ...file, name: 'env-file', summary: 'Variables for a Compose package' },
      ...fileFlags,
      ...waitFlags,
      expectedPlanParam,
    ],
    examples: ['trellis import postgres --dry-run'],
    call: 'package/import',
    audited: ['name'],
    answer: typed<ApplyAnswer>(),
    // The plan's warnings already name the objects that are no longer in the package.
    view: (answer, context) => applyReport({ ...answer, absent: [] }, context),
    handler: () => import('./cli.ts'),
  }),
});
