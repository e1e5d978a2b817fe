/** Commands for upgrading Trellis itself. */
import type { UpgradeAnswer, UpgradeStatus } from './answers.ts';
import { answerView, statusView } from './cli/views.ts';
import { observeMsDefault } from './limits.ts';
import {
  booleanFlag,
  confirmDryRun,
  durationFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
  stringsFlag,
} from '../../daemon/commands/flags.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const hostsArg = {
  name: 'HOST',
  param: 'hosts',
  complete: 'host',
  isMany: true,
  isOptional: true,
  min: 1,
  max: 64,
  countMax: 1_000,
} as const;

const dryRunFlag = booleanFlag('dry-run', 'Show what would happen without changing anything');

const followFlags = [
  dryRunFlag,
  booleanFlag('detach', 'Return without waiting for the hosts', { only: 'cli' }),
  durationFlag('timeout', 'TIME', 'Stop waiting after this long without progress (default: 10m)', {
    param: 'timeoutMs',
    only: 'cli',
  }),
] as const;

const edits = { ...mutation('admin'), view: answerView } as const;

export default section('cluster', {
  upgrade: command({
    call: 'upgrade/start',
    summary: 'Upgrade Trellis on hosts, one at a time, while services keep running',
    about:
      'Without HOST or --all, upgrades this host. Without --release or --to, installs the build that this host runs. A host on which the new build fails rolls back ' +
      'automatically, and the upgrade stops. To resume it, run the command again on any host.\n\n' +
      'Hosts must be installed from a bundle and use systemd. Others are skipped with advice, and the command then exits with code 1.',
    ...edits,
    audited: ['to', 'release'],
    answer: typed<UpgradeAnswer>(),
    privilege: 'depends',
    timeLimitMs: 600_000,
    positionals: [hostsArg],
    flags: [
      booleanFlag('all', 'Upgrade all hosts of the environment'),
      stringFlag(
        'release',
        'VERSION',
        'Download this published release, or `latest`, and verify its signature',
        {
          pattern: [
            /^(latest|v?\d+\.\d+\.\d+[\w.-]{0,32})$/,
            'must be `latest` or a version such as 0.4.0',
          ],
        },
      ),
      stringsFlag(
        'to',
        'BUNDLE',
        'The bundle to install, a file on this host. It serves both CPU architectures',
        { complete: 'file', min: 1, max: 4_096, countMax: 4, default: [] },
      ),
      durationFlag(
        'observe',
        'TIME',
        'How long the first host must stay healthy before the next one starts (default: 5m)',
        { param: 'observeMs', min: 0, max: 86_400_000, default: observeMsDefault },
      ),
      ...followFlags,
    ],
    examples: [
      'trellis upgrade --all --release latest',
      'trellis upgrade --all --to trellis-0.4.0-linux-x64.tar.gz',
      'trellis upgrade h2 h3 --observe 30s',
      'trellis upgrade --all --dry-run',
    ],
    handler: () => import('./cli/follow.ts'),
  }),
  'upgrade status': command({
    summary: "Show each host's build and the progress of the latest upgrade",
    about: 'Exits with code 1 if the latest upgrade has failed.',
    ...readOnlyAccess,
    examples: ['trellis upgrade status'],
    answer: typed<UpgradeStatus>(),
    view: statusView,
    isFailure: ({ state }) => state === 'failed',
  }),
  'upgrade cancel': command({
    summary: 'Stop the upgrade in progress, or give up a failed one',
    about:
      'A host that is switching or being observed rolls back. Hosts that are done keep the new build; revert them with `trellis upgrade rollback`.',
    ...edits,
    answer: typed<UpgradeAnswer>(),
    flags: [dryRunFlag],
    examples: ['trellis upgrade cancel'],
  }),
  'upgrade rollback': command({
    summary: 'Return hosts to their previous build, one at a time',
    about: 'Without HOST, reverts all hosts that run the build of the latest upgrade.',
    ...edits,
    answer: typed<UpgradeAnswer>(),
    positionals: [hostsArg],
    flags: followFlags,
    examples: ['trellis upgrade rollback', 'trellis upgrade rollback h2'],
    handler: () => import('./cli/follow.ts'),
  }),
  'upgrade approve': command({
    summary: "Approve another operator's upgrade, in an environment that requires approval",
    ...edits,
    audited: ['id'],
    answer: typed<UpgradeAnswer>(),
    access: 'operator',
    positionals: [
      { name: 'ID', param: 'id', pattern: [/^[0-9a-f]{32}$/, 'must be an upgrade ID'] },
    ],
    flags: [dryRunFlag],
    examples: ['trellis upgrade approve 5d41402abc4b2a76b9719d911017c592'],
    confirm: confirmDryRun,
  }),
});
