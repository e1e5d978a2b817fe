/** Commands for managing the desired state and the plan. */
import type { Command, Flag } from './spec.ts';
import { dryRunFlag, seenPlanFlag } from './table-cluster.ts';

const fileFlag: Flag = {
  name: 'file',
  short: 'f',
  kind: 'string',
  value: 'FILE',
  summary:
    "desired-state or Compose file; a directory with one; '-' is standard input. Further Compose files are laid over the first",
  further: 'moreFiles',
  complete: 'file',
};
const projectFlag: Flag = {
  name: 'project',
  kind: 'string',
  value: 'NAME',
  summary: 'name of the project of a Compose file; default: as Compose chooses it',
  complete: 'project',
};
/** Flags that control how a Compose file is read. */
const readingFlags: readonly Flag[] = [
  {
    name: 'profile',
    kind: 'strings',
    value: 'NAME',
    summary: "with the services of this profile of a Compose file, from now on; '' is none",
  },
  {
    name: 'env-file',
    kind: 'strings',
    value: 'FILE',
    summary: 'variables of a Compose file, in the place of .env',
    complete: 'file',
  },
];
const strictFlag: Flag = {
  name: 'strict',
  kind: 'boolean',
  summary: 'refuse a Compose file of which something would be left out, where others are warned',
};
const projectFlags: readonly Flag[] = [
  projectFlag,
  ...readingFlags,
  strictFlag,
  {
    name: 'role',
    kind: 'string',
    value: 'ROLE',
    summary: 'hosts of this role run the Compose file; default: the only role there is',
    complete: 'role',
  },
];
const sourceFlag: Flag = {
  name: 'source',
  kind: 'string',
  value: 'NAME',
  summary:
    "name under which the file's objects are kept; default: on the command line the file's path, else `file`",
  complete: 'project',
};
/** `--dry-run` without a separate view, for commands whose normal view also formats a dry run. */
const fileDryRunFlag: Flag = {
  name: 'dry-run',
  kind: 'boolean',
  summary: 'say what would happen and touch nothing',
};
const pruneFlag: Flag = {
  name: 'prune',
  kind: 'boolean',
  summary: 'delete objects of this source that are no longer in the file',
};
const overwriteFlag: Flag = {
  name: 'overwrite',
  kind: 'boolean',
  summary: 'also write fields that were changed elsewhere since the last apply',
};
const setFlag: Flag = {
  name: 'set',
  kind: 'pairs',
  value: 'NAME=VALUE',
  summary: "this environment's own value for one that is declared under `config`",
};
const beginOnFlag: Flag = {
  name: 'begin-on',
  kind: 'string',
  value: 'HOST',
  summary: 'where new storage begins, with what that host has under its path',
  complete: 'host',
};
const timeoutFlag: Flag = {
  name: 'timeout',
  kind: 'duration',
  value: 'TIME',
  param: 'timeoutMs',
  summary: 'give up waiting after this long; default 120s',
};

/** The `--watch` flag, which implies `--wait`. */
export const watchFlag: Flag = {
  name: 'watch',
  kind: 'duration',
  value: 'TIME',
  param: 'watchMs',
  summary: 'wait until all of it has run for so long without an end; default 5s',
};

export const desiredCommands: readonly Command[] = [
  {
    words: ['apply'],
    section: 'desired state',
    summary: 'make a file the desired state: edit, plan and commit in one step',
    about:
      'All or nothing: a file that is refused changes nothing. Images of the file that only this engine has are put ' +
      'into the cluster first, and those that a Compose file builds are built here before. Without --file the Compose file of this directory, or of one above it, is taken. What a ' +
      'file made belongs to it by its path; where that changes from one machine to the next, give --source NAME.',
    flags: [
      fileFlag,
      ...projectFlags,
      fileDryRunFlag,
      { name: 'no-plan', kind: 'boolean', summary: 'edit only; plan later with `trellis plan`' },
      { name: 'no-push', kind: 'boolean', summary: 'refuse instead of pushing local images' },
      {
        name: 'build',
        kind: 'boolean',
        summary: 'build all images that a Compose file has sources for, also where there are some',
      },
      {
        name: 'pull',
        kind: 'boolean',
        summary: 'look all tags up at their registries again, also for new kinds of processors',
      },
      pruneFlag,
      overwriteFlag,
      {
        name: 'now',
        kind: 'boolean',
        summary: 'every host replaces its instances at once, and not one after the other',
      },
      setFlag,
      beginOnFlag,
      {
        name: 'empty',
        kind: 'boolean',
        summary: 'begin a project without the files that Docker Compose has left in volumes',
      },
      sourceFlag,
      {
        name: 'wait',
        kind: 'boolean',
        summary: 'return when all members have it and all of it runs healthily, or will not',
      },
      watchFlag,
      timeoutFlag,
    ],
    examples: [
      'trellis apply -f site.yaml',
      'trellis apply -f compose.yaml --wait',
      'trellis apply -f compose.yaml -f production.yaml --profile backup',
      'trellis apply -f site.yaml --dry-run',
      'trellis apply -f site.yaml --wait --timeout 60s',
    ],
    call: 'desired/apply',
    handler: () => import('./handlers/apply.ts'),
  },
  {
    words: ['down'],
    section: 'desired state',
    summary: 'take away all that a Compose file, or another file, made',
    about:
      'Without PROJECT and --file the Compose file of this directory, or of one above it, is meant. Services of the project that ' +
      'the Compose file does not have stay; by its name the project goes whole. ' +
      'Returns when nothing of it runs any more. Files in storage stay on their hosts, below /srv/trellis for a project, and ' +
      '`trellis apply` goes on with them.',
    positionals: [{ name: 'PROJECT', param: 'source', isOptional: true, complete: 'project' }],
    flags: [
      fileFlag,
      projectFlag,
      ...readingFlags,
      fileDryRunFlag,
      { ...overwriteFlag, summary: 'also what was changed elsewhere since the last apply' },
    ],
    examples: [
      'trellis down',
      'trellis down --dry-run',
      'trellis down shop --yes',
      'trellis down -f site.yaml',
    ],
    call: 'desired/apply',
    handler: () => import('./handlers/down.ts'),
  },
  {
    words: ['diff'],
    section: 'desired state',
    summary: 'which fields a file would change',
    about:
      'Exits 1 when there is a difference. Without --file the Compose file of this directory, or of one above it, is taken.',
    flags: [fileFlag, ...projectFlags, sourceFlag, pruneFlag],
    examples: ['trellis diff -f site.yaml'],
    call: 'desired/diff',
    handler: () => import('./handlers/diff.ts'),
  },
  {
    words: ['export'],
    section: 'desired state',
    summary: 'print the desired state as a file that `apply` takes',
    flags: [
      {
        name: 'format',
        kind: 'string',
        value: 'yaml|json|compose',
        summary: 'default: yaml; compose is a Compose file, of the project that --source names',
        complete: ['yaml', 'json', 'compose'],
      },
      sourceFlag,
    ],
    examples: [
      'trellis export > all.yaml',
      'trellis export --format json',
      'trellis export --source shop --format compose > compose.yaml',
    ],
    call: 'desired/export',
    handler: () => import('./handlers/export.ts'),
  },
  {
    words: ['plan'],
    section: 'desired state',
    summary: 'what would change, and why; touches nothing',
    about:
      'Without --file the plan is for the desired state as it is. `trellis plan -f .` is for the Compose file of this directory. ' +
      '--without plans for a host that is removed, so services that are `relocatable: no` get another place, too; ' +
      '`trellis host drain HOST --dry-run` shows a drain.',
    flags: [
      fileFlag,
      ...projectFlags,
      sourceFlag,
      pruneFlag,
      overwriteFlag,
      setFlag,
      beginOnFlag,
      {
        name: 'without',
        kind: 'string',
        value: 'HOST',
        summary: 'as if this host were removed; a drain moves less',
        complete: 'host',
      },
    ],
    examples: [
      'trellis plan',
      'trellis plan --without h3',
      'trellis plan -f .',
      'trellis plan -f site.yaml --json',
    ],
    call: 'plan/show',
    handler: () => import('./handlers/plan.ts'),
  },
  {
    words: ['plan', 'apply'],
    section: 'desired state',
    summary: 'commit exactly the plan that was shown',
    about: 'Refused with STALE when anything it was made from has changed.',
    positionals: [{ name: 'ID', param: 'id' }],
    flags: [
      {
        name: 'wait',
        kind: 'boolean',
        summary: 'return when all of it runs healthily, or will not',
      },
      watchFlag,
      timeoutFlag,
    ],
    examples: ['trellis plan apply 3c0ffee12345'],
    call: 'plan/apply',
    view: 'planApplied',
  },
  {
    words: ['plan', 'spread'],
    section: 'desired state',
    summary: 'move instances to hosts that have fewer of their service',
    about:
      'After a host was away. Services that are `relocatable: yes` are spread without it, five minutes after the host is back. Each ' +
      'instance goes when its successor serves.',
    flags: [fileDryRunFlag, seenPlanFlag],
    examples: ['trellis plan spread --dry-run', 'trellis plan spread'],
    call: 'plan/spread',
    view: 'planSpread',
  },
  {
    words: ['conflicts', 'ls'],
    section: 'desired state',
    summary: 'fields that were set differently at the same time',
    examples: ['trellis conflicts ls'],
    call: 'conflicts/ls',
    view: 'conflictsLs',
  },
  {
    words: ['conflicts', 'pick'],
    section: 'desired state',
    summary: 'end a conflict',
    about: 'By the number that `conflicts ls` shows, or by the value itself (JSON or text).',
    positionals: [
      { name: 'ID', param: 'id', complete: 'conflict' },
      { name: 'N|VALUE', param: 'choice' },
    ],
    flags: [
      dryRunFlag,
      { name: 'wait', kind: 'boolean', summary: 'return only when all live members have it' },
      timeoutFlag,
    ],
    examples: ['trellis conflicts pick 5d41402abc4b 1'],
    call: 'conflicts/pick',
    view: 'edited',
  },
  {
    words: ['history'],
    section: 'desired state',
    summary: 'who changed what, newest first',
    about:
      'Of all objects, of one (`trellis history service mail`), or of what begins with a path. What an object was called counts also ' +
      'when it is gone. Variables, labels, commands and the like are named without their values.',
    positionals: [
      { name: 'OBJECT', param: 'object', isOptional: true, isMany: true, complete: 'object' },
    ],
    flags: [
      {
        name: 'values',
        kind: 'boolean',
        summary: 'also each field that was changed, with the value before and after',
      },
      {
        name: 'before',
        kind: 'string',
        value: 'EDIT|TIME',
        summary: 'only what came before this edit or time (2026-12-20T14:00Z)',
        complete: 'edit',
      },
      { name: 'max', short: 'n', kind: 'integer', value: 'N', summary: 'entries; default 50' },
    ],
    examples: [
      'trellis history',
      'trellis history service mail --values',
      'trellis history services/site/image',
    ],
    call: 'history/ls',
    view: 'history',
    handler: () => import('./handlers/history.ts'),
  },
  {
    words: ['history', 'undo'],
    section: 'desired state',
    summary: 'take back one edit, where nobody has changed it since',
    about:
      'Every field that still has the value of that edit gets its former one back. What the edit had made is removed, unless others need it ' +
      'or have changed it. An undo is an edit, too, and can be undone.',
    positionals: [{ name: 'EDIT', param: 'hash', complete: 'edit' }],
    flags: [
      { name: 'dry-run', kind: 'boolean', summary: 'say what would happen and touch nothing' },
      { name: 'wait', kind: 'boolean', summary: 'return only when all live members have it' },
      timeoutFlag,
    ],
    examples: [
      'trellis history undo 3f2a91b0c4d2 --dry-run',
      'trellis history undo 3f2a91b0c4d2 --yes',
    ],
    call: 'history/undo',
    view: 'undone',
    confirm: async (run) => (await import('./confirm.ts')).whatUndoChanges(run),
  },
];
