/** Commands that move Compose projects in and out. */
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  mutation,
  projectArg,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import type { Candidate, CopyStepAnswer, HostDirectories, Outcome } from './answers.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

/** These commands read and write any path of a host. */
const movesData = {
  ...mutation('admin'),
  otherEnv: 'refuse',
  timeLimitMs: 7 * 86_400_000,
  view: ({ plan, result }: Outcome) => (result.length > 0 ? result : plan).join('\n'),
} as const;
const handler = () => import('./cli/run.ts');

export default section('desired state', {
  adopt: command({
    call: 'project/adopt',
    summary: 'Move a running Docker Compose project into Trellis, with its data',
    about:
      'Without NAME, it lists the projects. It copies the data while the project runs, stops it, copies the rest, and starts it under Trellis. ' +
      'If that fails, the original starts again. The original volumes are never changed. Routes in the labels of a reverse proxy become sites.',
    ...movesData,
    handler,
    positionals: [
      {
        name: 'NAME',
        param: 'name',
        isOptional: true,
        pattern: [/^[\w.-]{1,100}$/, 'must be the name of a Compose project'],
      },
    ],
    flags: [
      stringFlag('role', 'ROLE', 'Role whose hosts run the project', {
        complete: 'role',
        isName: true,
      }),
      stringsFlag(
        'profile',
        'NAME',
        'Compose profile that the project was started with (repeatable)',
        { countMax: 20, max: 100 },
      ),
      booleanFlag('no-sites', 'Keep the reverse proxy instead of creating sites from its labels'),
      booleanFlag(
        'import-dirs',
        'Also copy the host directories that would pin the project to this host',
      ),
      booleanFlag(
        'force',
        'Accept the listed losses, such as changes to a container that are not in the file',
      ),
      booleanFlag(
        'undo',
        'Remove the project from Trellis, and start the original with its old data',
      ),
      dryRunFlag,
    ],
    examples: ['trellis adopt', 'trellis adopt shop --dry-run', 'trellis adopt shop'],
    audited: ['name'],
    answer: typed<Outcome>(),
  }),
  'project adoptable': command({
    summary: 'List the Docker Compose projects on this host',
    ...readOnlyAccess,
    otherEnv: 'refuse',
    answer: typed<readonly Candidate[]>(),
  }),
  'project import-dir': command({
    summary: 'Copy a host directory into its project, so that the project can fail over',
    about:
      'Without PATH, it imports every directory that pins the project to its host. It copies the files while the project runs, stops the ' +
      'services that mount them, copies the rest, and starts them on the copy. The original stays in place and is no longer used. ' +
      'The Compose file needs no change.',
    ...movesData,
    positionals: [
      projectArg,
      { name: 'PATH', param: 'paths', isOptional: true, isMany: true, max: 4_096 },
    ],
    flags: [
      booleanFlag('undo', 'Mount the host directory again, without the writes since the import'),
      dryRunFlag,
    ],
    examples: [
      'trellis project import-dir notes /srv/media --dry-run',
      'trellis project import-dir notes /srv/media',
    ],
    audited: ['paths'],
    answer: typed<Outcome>(),
    confirm: confirmDryRun,
  }),
  'project host-dirs': command({
    summary: 'List the host directories that pin a project, and those that it has imported',
    ...readOnlyAccess,
    positionals: [projectArg],
    answer: typed<HostDirectories>(),
  }),
  'project copy-dir': command({
    summary: "Run one step of `project import-dir` on the project's host",
    ...mutation('admin'),
    otherEnv: 'refuse',
    timeLimitMs: movesData.timeLimitMs,
    positionals: [projectArg],
    audited: ['paths'],
    answer: typed<CopyStepAnswer>(),
  }),
  eject: command({
    call: 'project/eject',
    summary: 'Move a project and its data to a directory that Docker Compose runs',
    about:
      'Run it on the host of the project. DIRECTORY gets a Compose file, the secrets, the images and the data. ' +
      'Trellis keeps its own copy, so `trellis project start` undoes it.',
    ...movesData,
    handler,
    isSocketOnly: true,
    positionals: [projectArg, { name: 'DIRECTORY', param: 'directory', max: 4_096 }],
    flags: [dryRunFlag],
    examples: ['trellis eject shop /srv/shop'],
    audited: ['directory'],
    answer: typed<Outcome>(),
  }),
});
