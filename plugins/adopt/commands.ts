/** Commands that move Compose projects in and out. */
import {
  booleanFlag,
  dryRunFlag,
  mutation,
  projectArg,
  reads,
  stringFlag,
  stringsFlag,
} from '../../daemon/cli/flags.ts';
import { command, section, typed } from '../../daemon/sdk/commands.ts';
import type { Candidate, Outcome } from './answers.ts';

/** Both commands read and write any path of this host. */
const movesData = {
  ...mutation('admin'),
  otherEnv: 'refuse',
  timeLimitMs: 7 * 86_400_000,
  view: ({ plan, result }: Outcome) => (result.length > 0 ? result : plan).join('\n'),
  handler: () => import('./cli/run.ts'),
} as const;

export default section('desired state', {
  adopt: command({
    call: 'project/adopt',
    summary: 'Move a running Docker Compose project into Trellis, with its data',
    about:
      'Without NAME, it lists the projects. It copies the data while the project runs, stops it, copies the rest, and starts it under Trellis. ' +
      'If that fails, the original starts again. The original volumes are never changed. Routes in the labels of a reverse proxy become sites.',
    ...movesData,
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
    ...reads,
    otherEnv: 'refuse',
    answer: typed<readonly Candidate[]>(),
  }),
  eject: command({
    call: 'project/eject',
    summary: 'Move a project and its data to a directory that Docker Compose runs',
    about:
      'Run it on the host of the project. DIRECTORY gets a Compose file, the secrets, the images and the data. ' +
      'Trellis keeps its own copy, so `trellis project start` undoes it.',
    ...movesData,
    isSocketOnly: true,
    positionals: [projectArg, { name: 'DIRECTORY', param: 'directory', max: 4_096 }],
    flags: [dryRunFlag],
    examples: ['trellis eject shop /srv/shop'],
    audited: ['directory'],
    answer: typed<Outcome>(),
  }),
});
