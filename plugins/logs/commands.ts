/** `trellis logs`, which reads either a service's containers or the stored log, and the operations of the stored log. */
import { booleanFlag, hostFlag, readOnlyAccess } from '../../daemon/commands/flags.ts';
import type { LogSearchAnswer } from './answers.ts';
import { searchFlags } from './cli/flags.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { containerCommands } from '../../daemon/commands/core/containers.ts';

const { call, positionals = [], flags = [] } = containerCommands['service logs'];
const name = { kind: 'string', min: 1, max: 200 } as const;

export default section('services', {
  logs: {
    call,
    summary: 'Show the logs of a service, or search the logs of all hosts',
    about:
      'With only a SERVICE or --project, the output is read from the containers. Use `--attempt 1` to see the previous run. Otherwise the stored log is searched, which also has the journal, the daemon, removed containers and dead hosts. It shows the last 200 matching lines unless you set --tail. Times are in UTC.',
    positionals,
    flags: [
      ...flags,
      booleanFlag(
        'stored',
        'Read the stored log instead of the containers (implied by the flags below)',
        { only: 'cli' },
      ),
      ...searchFlags.map((flag) => ({ ...flag, only: 'cli' as const })),
    ],
    examples: [
      'trellis logs site',
      'trellis logs site -f --tail 20',
      'trellis logs --project shop -f',
      'trellis logs site --attempt 1',
      'trellis logs site --before 14:02:11 --tail 50',
      'trellis logs --host h2 --since 7d --grep timeout',
      'trellis logs --source kernel --level error',
      'trellis logs --boots',
    ],
    handler: () => import('./cli/logs.ts'),
  },
  'log search': command({
    summary: 'Search the stored logs of all hosts',
    ...readOnlyAccess,
    flags: [
      ...searchFlags,
      hostFlag('Limit to this host, which may be dead or removed'),
      { ...name, name: 'service', summary: 'Limit to this service' },
      { ...name, name: 'project', summary: 'Limit to the services of this project' },
      { ...name, name: 'instance', summary: 'Limit to this instance' },
      { name: 'since-ms', kind: 'duration', summary: 'Maximum age of the lines', min: 0 },
      { name: 'before', kind: 'string', summary: 'Return only lines before this time' },
      {
        name: 'tail',
        kind: 'integer',
        summary: 'Maximum number of lines',
        min: 1,
        max: 10_000,
        default: 200,
      },
    ],
    answer: typed<LogSearchAnswer>(),
  }),
  'log read': command({
    summary: 'Read the logs that this host stores, on behalf of `log search`',
    ...readOnlyAccess,
    withoutEnv: true,
    answer: typed<unknown>(),
  }),
});
