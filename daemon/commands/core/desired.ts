/** Commands for managing the desired state and the plan. */
import type { Flag } from '../spec.ts';
import {
  booleanFlag,
  editsConfiguration,
  dryRunFlag,
  expectedPlanFlag,
  expectedPlanParam,
  labelFlags,
  maxFlag,
  mutation,
  nowFlag,
  readOnlyAccess,
  serviceTimeoutFlag,
  stringFlag,
  stringsFlag,
  verboseFlag,
  waitFlag,
  waitFlags,
  watchFlag,
  edits,
  rehearseFlags,
} from '../flags.ts';
import { command, section, typed } from '../command.ts';
import {
  applyReport,
  conflictList,
  diffReport,
  planApplied,
  planReport,
  planSpread,
} from '../views/desired.ts';
import { historyList, undone } from '../views/history.ts';
import type { ApplyAnswer, DiffAnswer, ExportedText } from '../../answers/desired.ts';
import type { EditAnswer, PlanAnswer } from '../../answers/edit.ts';
import type { ConflictRow, HistoryRow, UndoAnswer } from '../../answers/history.ts';
import type { ClientLine } from '../../answers/wire.ts';
import type { ProjectSalt } from '../../answers/project.ts';

const fileFlag = stringFlag(
  'file',
  'FILE',
  "Desired-state file, Compose file, or a directory that contains one ('-' for standard input); repeat to merge Compose files",
  { short: 'f', further: 'moreFiles', complete: 'file', only: 'cli' },
);
const projectFlag = stringFlag(
  'project',
  'NAME',
  'Compose project name (default: the name that Docker Compose would use)',
  { complete: 'project', only: 'cli' },
);
const readingFlags = [
  stringsFlag(
    'profile',
    'NAME',
    "Enable this Compose profile and remember it for later runs ('' for none)",
    { only: 'cli' },
  ),
  stringsFlag('env-file', 'FILE', 'Read Compose variables from FILE instead of .env', {
    complete: 'file',
    only: 'cli',
  }),
] as const;
const projectFlags = [
  projectFlag,
  ...readingFlags,
  booleanFlag('strict', 'Fail instead of warning if part of the Compose file would be ignored', {
    only: 'cli',
  }),
  stringFlag(
    'role',
    'ROLE',
    'Run the Compose project on hosts with this role (optional if there is only one role)',
    { complete: 'role', only: 'cli' },
  ),
  stringsFlag('secret', 'NAME', 'Store this Compose variable as a secret, now and in later runs', {
    only: 'cli',
  }),
  stringsFlag(
    'plain',
    'NAME',
    'Keep this Compose variable readable although it looks secret, now and in later runs',
    { only: 'cli' },
  ),
  booleanFlag(
    'keep-secrets',
    "Keep the stored values of the Compose project's secrets that are missing here",
    { only: 'cli' },
  ),
] as const;
const sourceFlag = stringFlag(
  'source',
  'NAME',
  "Name under which the file's objects are tracked (default: the file's path in the CLI, `file` in the API)",
  { complete: 'project', max: 200 },
);
const fileSourceFlag = { ...sourceFlag, min: 1 } as const;
/** The `--dry-run` flag for commands whose view also formats a dry run. */
const { view: _, ...fileDryRunFlag } = dryRunFlag;
const pruneFlag = booleanFlag(
  'prune',
  'Delete objects that this file created earlier but no longer contains',
);
const overwriteFlag = booleanFlag(
  'overwrite',
  'Overwrite fields that were changed outside this file since it was last applied',
);
const setFlag = {
  name: 'set',
  kind: 'pairs',
  value: 'NAME=VALUE',
  summary: 'Set a value declared under `config` for this environment',
} as const satisfies Flag;
const initOnFlag = stringFlag(
  'init-on',
  'HOST',
  'Initialize new storage from the existing files on the given host',
  { alias: 'begin-on', param: 'beginOn', complete: 'host', isName: true },
);
const fullReportFlag = verboseFlag(
  'For a Compose project, also list every service, secret, missing image and changed field',
);
const emptyFlag = booleanFlag(
  'empty',
  'Start new storage empty, even if a host has a replica, quarantined data or Docker Compose volumes for it',
);
export const fileFlags = [
  fileDryRunFlag,
  pruneFlag,
  overwriteFlag,
  setFlag,
  initOnFlag,
  emptyFlag,
] as const;

const buildFlag = booleanFlag(
  'build',
  'Build all images that have a `build` section, even if they already exist',
  { only: 'cli' },
);

export const desiredCommands = section('desired state', {
  apply: command({
    summary: 'Apply a Compose or desired-state file to the cluster',
    about:
      'The change is atomic: if the file is rejected, nothing changes. Images that a Compose file builds are built on this host, and images that exist ' +
      'only on this host are pushed to the cluster first. Without --file, the Compose file in the current directory or a parent directory is used. ' +
      'Objects are tracked by the path of the file that created them. If that path differs between machines, use --source NAME.',
    ...editsConfiguration,
    flags: [
      fileFlag,
      ...projectFlags,
      fullReportFlag,
      fileDryRunFlag,
      booleanFlag(
        'no-plan',
        'Save the change without deploying it; `trellis plan` then shows how to deploy it',
      ),
      booleanFlag('no-push', 'Fail instead of pushing local images to the cluster'),
      buildFlag,
      booleanFlag(
        'pull',
        'Resolve all image tags at their registries again, including for new CPU architectures',
      ),
      pruneFlag,
      overwriteFlag,
      nowFlag,
      setFlag,
      initOnFlag,
      emptyFlag,
      fileSourceFlag,
      {
        ...waitFlag,
        summary: 'Wait until all hosts have the change and the services are healthy or have failed',
      },
      watchFlag,
      serviceTimeoutFlag,
      expectedPlanParam,
      ...labelFlags,
      ...rehearseFlags,
      stringFlag('fork', 'NAME', 'Run the file in a fork of the project, and deploy nothing', {
        isName: true,
      }),
      stringFlag('branch', 'NAME', 'With --fork, the Git branch of a preview', { max: 200 }),
      stringFlag('commit', 'HASH', 'Show this Git commit in the history', {
        pattern: [/^[0-9a-f]{7,64}$/, 'must be the hash of a commit'],
      }),
      stringFlag(
        'confine',
        'DIR',
        'Let an untrusted Compose file read no variables, and no files outside DIR',
        { only: 'cli' },
      ),
      booleanFlag(
        'local-images',
        'With --confine, let builds use local images instead of pulling them',
        { only: 'cli' },
      ),
      stringFlag('build-cpu', 'CPUS', 'Limit the CPUs of builds on this host', {
        only: 'cli',
        pattern: [/^(?=.*[1-9])\d+(\.\d+)?$/, 'must be a number such as 1.5'],
      }),
      stringFlag('build-memory', 'SIZE', 'Limit the memory of builds on this host', {
        only: 'cli',
      }),
    ],
    examples: [
      'trellis apply -f site.yaml',
      'trellis apply -f compose.yaml --wait',
      'trellis apply -f compose.yaml -f production.yaml --profile backup',
      'trellis apply -f compose.yaml --keep-secrets',
      'trellis apply -f site.yaml --dry-run',
      'trellis apply -f site.yaml --wait --timeout 60s',
    ],
    call: 'desired/apply',
    audited: ['fileName', 'firstRole', 'directory', 'profiles', 'commit'],
    answer: typed<ApplyAnswer>(),
    view: applyReport,
    handler: 'apply',
  }),
  down: {
    summary: 'Remove everything that a Compose or desired-state file created',
    about:
      'Without PROJECT or --file, the Compose file in the current directory or a parent directory is used. Services of the project that ' +
      'are not in the Compose file are kept. To remove the entire project, pass its name. ' +
      'The command returns once all instances have stopped. Storage data stays on the hosts (under /srv/trellis for a project), and ' +
      'a later `trellis apply` reuses it.',
    positionals: [{ name: 'PROJECT', param: 'source', isOptional: true, complete: 'project' }],
    flags: [
      fileFlag,
      projectFlag,
      ...readingFlags,
      fileDryRunFlag,
      {
        ...overwriteFlag,
        summary: 'Also remove objects that were changed outside the file since it was last applied',
      },
    ],
    examples: [
      'trellis down',
      'trellis down --dry-run',
      'trellis down shop --yes',
      'trellis down -f site.yaml',
    ],
    call: 'desired/apply',
    view: applyReport,
    handler: 'down',
  },
  diff: command({
    summary: 'Show which fields applying a file would change',
    about:
      'Exits with code 1 if there are differences. Without --file, the Compose file in the current directory or a parent directory is used.',
    ...readOnlyAccess,
    flags: [fileFlag, ...projectFlags, fileSourceFlag, pruneFlag],
    examples: ['trellis diff -f site.yaml'],
    call: 'desired/diff',
    answer: typed<DiffAnswer>(),
    view: diffReport,
    handler: 'diff',
  }),
  export: command({
    summary: 'Export the desired state as a file for `trellis apply`',
    ...readOnlyAccess,
    flags: [
      stringFlag(
        'format',
        'yaml|json|compose',
        'Output format (default: yaml); compose exports the project given by --source as a Compose file',
        { choices: ['yaml', 'json', 'compose'], default: 'yaml' },
      ),
      sourceFlag,
    ],
    examples: [
      'trellis export > all.yaml',
      'trellis export --format json',
      'trellis export --source shop --format compose > compose.yaml',
    ],
    call: 'desired/export',
    answer: typed<ExportedText | Readonly<Record<string, unknown>>>(),
    handler: 'export',
  }),
  plan: command({
    summary: 'Preview what would change in the cluster, and why',
    about:
      'Nothing is changed. Without --file, the plan is for the current desired state. Use `trellis plan -f .` for the Compose file in the current directory. ' +
      '--without simulates removing a host, so services with `relocatable: no` are moved too. ' +
      'To preview a drain instead, run `trellis host drain HOST --dry-run`.',
    ...readOnlyAccess,
    flags: [
      fileFlag,
      ...projectFlags,
      fullReportFlag,
      fileSourceFlag,
      pruneFlag,
      overwriteFlag,
      setFlag,
      emptyFlag,
      initOnFlag,
      { ...buildFlag, summary: 'Plan as if `apply --build` were run' },
      stringFlag(
        'without',
        'HOST',
        'Plan as if the given host were removed, moving even the services that a drain would leave on it',
        { complete: 'host', isName: true },
      ),
    ],
    examples: [
      'trellis plan',
      'trellis plan --without h3',
      'trellis plan -f .',
      'trellis plan -f site.yaml --json',
    ],
    call: 'plan/show',
    answer: typed<PlanAnswer>(),
    view: planReport,
    handler: 'plan',
  }),
  'plan apply': command({
    summary: 'Apply a plan exactly as `trellis plan` showed it',
    about: 'Fails with STALE if any input of the plan has changed since then.',
    ...editsConfiguration,
    positionals: [{ name: 'ID', param: 'id', min: 6, max: 64 }],
    flags: [
      { ...waitFlag, summary: 'Wait until the services are healthy or have failed' },
      watchFlag,
      serviceTimeoutFlag,
    ],
    examples: ['trellis plan apply 3c0ffee12345'],
    audited: ['id'],
    answer: typed<PlanAnswer>(),
    view: planApplied,
  }),
  'plan spread': command({
    summary: 'Rebalance the instances of each service across hosts',
    about:
      'Use this after a host comes back online. Services with `relocatable: yes` are rebalanced automatically five minutes after the host returns. Each ' +
      'instance is removed once its replacement is ready.',
    ...mutation('operator'),
    flags: [fileDryRunFlag, expectedPlanFlag],
    examples: ['trellis plan spread --dry-run', 'trellis plan spread'],
    answer: typed<PlanAnswer>(),
    view: planSpread,
  }),
  'conflicts ls': command({
    summary: 'List fields with conflicting concurrent changes',
    ...readOnlyAccess,
    examples: ['trellis conflicts ls'],
    answer: typed<readonly ConflictRow[]>(),
    view: conflictList,
  }),
  'conflicts pick': command({
    summary: 'Resolve a conflict by choosing one of its values',
    about:
      'Give either the number that `trellis conflicts ls` shows or the value itself, as JSON or text.',
    ...edits,
    positionals: [
      { name: 'ID', param: 'id', complete: 'conflict', min: 4, max: 64 },
      { name: 'N|VALUE', param: 'choice' },
    ],
    examples: ['trellis conflicts pick 5d41402abc4b 1'],
    answer: typed<EditAnswer>(),
  }),
  history: command({
    summary: 'Show who changed the configuration, newest edit first',
    about:
      'Shows the edits of all objects, of one object (`trellis history service mail`), or of everything under a path. Deleted objects can still be found ' +
      'by name. Environment variables, labels, commands and similar fields are listed without their values.',
    ...readOnlyAccess,
    positionals: [
      {
        name: 'OBJECT',
        param: 'object',
        isOptional: true,
        isMany: true,
        complete: 'object',
        only: 'cli',
      },
    ],
    flags: [
      booleanFlag('values', 'Also show each changed field with its old and new value'),
      stringFlag(
        'before',
        'EDIT|TIME',
        'Show only edits before this edit ID or time (such as 2026-12-20T14:00Z)',
        { complete: 'edit', min: 4, max: 64 },
      ),
      maxFlag,
    ],
    examples: [
      'trellis history',
      'trellis history service mail --values',
      'trellis history services/site/image',
    ],
    call: 'history/ls',
    answer: typed<readonly HistoryRow[]>(),
    view: historyList,
    handler: 'history',
  }),
  'history undo': command({
    summary: 'Undo an edit, keeping any later edits',
    about:
      'Each field that still has the value set by that edit is restored to its previous value. Objects that the edit created are removed, unless they are in use ' +
      'or have been modified since. An undo is itself an edit and can be undone.',
    ...editsConfiguration,
    positionals: [
      {
        name: 'EDIT',
        param: 'hash',
        complete: 'edit',
        min: 4,
        max: 64,
        pattern: [/^[0-9a-f]+$/],
      },
    ],
    flags: [fileDryRunFlag, ...waitFlags, expectedPlanParam],
    examples: [
      'trellis history undo 3f2a91b0c4d2 --dry-run',
      'trellis history undo 3f2a91b0c4d2 --yes',
    ],
    answer: typed<UndoAnswer>(),
    view: undone,
    confirm: async (run) => (await import('../confirm.ts')).previewUndo(run),
  }),
  'file put': command({
    audited: ['hash'],
    summary: 'Upload packed files to the cluster for services to use',
    ...mutation('operator'),
    positionals: [{ name: 'HASH', param: 'hash', pattern: [/^[0-9a-f]{64}$/] }],
    answer: typed<{ readonly hash: string; readonly sizeBytes: number }>(),
    messages: typed<null>(),
    input: typed<ClientLine>(),
  }),
  'file salt': command({
    summary:
      "Get the random salt used to hash a project's uploaded files, so that unchanged files keep their hashes",
    ...readOnlyAccess,
    // Not available to read-only operators: with the salt, they could check guesses of a password in a file against the
    // file's hash.
    access: 'local',
    positionals: [{ name: 'PROJECT', param: 'source', min: 1, max: 200 }],
    answer: typed<ProjectSalt>(),
  }),
});
