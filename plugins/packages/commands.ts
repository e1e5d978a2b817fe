import {
  booleanFlag,
  editsConfiguration,
  expectedPlanParam,
  waitFlags,
  localFileFlag,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
  tlsFlag,
} from '../../daemon/commands/flags.ts';
import { shippedNames } from './names.ts';
import { applyReport } from '../../daemon/commands/views/desired.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { fileFlags } from '../../daemon/commands/core/desired.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import { type CatalogRow, type TemplateList } from './answers.ts';
import { catalogText, templateTable } from './views.ts';

const file = { kind: 'string', value: 'FILE', complete: 'file' } as const;
const named = { kind: 'string', value: 'NAME', isName: true } as const;

export default section('desired state', {
  import: command({
    summary: 'Deploy a template, a signed package or a shipped data service',
    about: `PACKAGE is CATALOG/NAME from \`trellis project templates\`, a Compose or desired-state file, its HTTPS URL, or one of ${shippedNames.join(', ')}. A file needs a signature in PACKAGE.sig from one of its role's signers. For a template or a Compose file, --set sets variables.`,
    ...editsConfiguration,
    privilege: 'depends',
    positionals: [{ name: 'PACKAGE', param: 'name', complete: 'file', min: 1, max: 200 }],
    flags: [
      { ...named, name: 'role', complete: 'role', summary: 'Override the preferred role' },
      { ...named, name: 'project', summary: 'Name of the project to create or update' },
      booleanFlag('unsigned', 'Do not require an approved signer (admins)'),
      { ...file, name: 'hints', summary: 'Hints to merge over a Compose package' },
      { ...file, name: 'env-file', summary: 'Variables for a template or a Compose package' },
      stringsFlag(
        'domain',
        '[NAME=]DOMAIN',
        "Domain of a template's first or named address (repeatable)",
        { countMax: 20, max: 400 },
      ),
      tlsFlag,
      booleanFlag('privileged', 'Let a template use host paths and privileges (admins)'),
      ...fileFlags,
      ...waitFlags,
      expectedPlanParam,
    ],
    examples: [
      'trellis import coolify/ghost --domain blog.example.com',
      'trellis import postgres --dry-run',
    ],
    call: 'package/import',
    audited: ['name'],
    answer: typed<ApplyAnswer>(),
    // The plan's warnings already name the objects that are no longer in the package.
    view: (answer, context) => applyReport({ ...answer, absent: [] }, context),
    handler: () => import('./cli.ts'),
  }),
  'project catalog': command({
    summary: 'Add, update or remove a Git repository of templates',
    about:
      "The cluster keeps a copy of the repository's current templates. Run the command again, without URL, to update it. Credentials are not stored.",
    ...editsConfiguration,
    access: 'admin',
    otherEnv: 'refuse',
    positionals: [
      { name: 'NAME', param: 'name', isName: true, max: 40 },
      { name: 'URL', param: 'url', isOptional: true, max: 500 },
    ],
    flags: [
      stringFlag('branch', 'NAME', 'Branch to read (default: main)', { max: 200 }),
      stringFlag(
        'path',
        'PATH',
        'Directory of the templates (default: templates/compose, templates or .)',
        { max: 200, pattern: [/^[^\0]+$/] },
      ),
      localFileFlag(
        'credentials-file',
        'FILE',
        'File with a private SSH key or USER:TOKEN, or - for standard input',
      ),
      stringFlag('credentials', 'TEXT', 'A private SSH key or USER:TOKEN', {
        only: 'api',
        max: 20_000,
      }),
      booleanFlag('rm', 'Remove the catalog, and keep the projects that were made from it'),
    ],
    examples: ['trellis project catalog coolify https://github.com/coollabsio/coolify.git'],
    audited: ['name', 'branch', 'path'],
    answer: typed<CatalogRow>(),
    view: catalogText,
    handler: () => import('../../daemon/cli/handlers/credentials.ts'),
  }),
  'project templates': command({
    summary: "List the templates of all catalogs, or show one's variables",
    ...readOnlyAccess,
    positionals: [{ name: 'WORD|CATALOG/NAME', param: 'word', isOptional: true, max: 200 }],
    flags: [
      {
        ...named,
        name: 'project',
        summary: 'With CATALOG/NAME, the project whose stored values count',
      },
    ],
    examples: ['trellis project templates blog', 'trellis project templates coolify/ghost'],
    answer: typed<TemplateList>(),
    view: templateTable,
  }),
  'project template-of': command({
    summary: 'Name the template that a project was made from',
    ...readOnlyAccess,
    positionals: [{ name: 'PROJECT', param: 'project', max: 4_096 }],
    answer: typed<{ readonly template: string | null }>(),
  }),
});
