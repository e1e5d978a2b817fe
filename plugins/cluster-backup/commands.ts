/** Commands that back up the cluster's configuration, operators and secrets. `init --restore` is in the core. */
import {
  booleanFlag,
  mutation,
  readOnlyAccess,
  waitTimeLimitMs,
} from '../../daemon/commands/flags.ts';
import type { BackupAnswer, BackupStatus } from './answers.ts';
import { backupText, statusText } from './cli/views.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';

const hasFailed = ({ targets }: BackupStatus): boolean =>
  targets.some(({ state }) => state === 'failed' || state === 'overdue');

export default section('cluster', {
  'backup create': command({
    isImpliedByFile: true,
    summary: 'Write the configuration, operators and secrets to an encrypted file',
    about:
      "`trellis backup FILE` does the same if FILE has a dot or a slash. An operator's passphrase or the recovery key opens the file, and `trellis init --restore FILE` creates a new cluster from it. " +
      'It does not contain the data of storage and volumes. If there are secrets, run the command on a vault host.',
    ...mutation('admin'),
    privilege: 'depends',
    isSocketOnly: true,
    timeLimitMs: waitTimeLimitMs,
    positionals: [{ name: 'FILE', param: 'file', complete: 'file', min: 1, max: 4_000 }],
    flags: [booleanFlag('images', 'Include the images that the cluster stores')],
    examples: ['trellis backup create shop.backup', 'trellis backup create shop.backup --images'],
    isClusterWide: true,
    audited: ['file'],
    answer: typed<BackupAnswer>(),
    view: backupText,
    handler: () => import('./cli/create.ts'),
  }),
  'backup cluster': command({
    summary: 'Run the daily backup of the configuration, operators and secrets now',
    about:
      'Each vault host writes a copy. One of them passes it to `backup.command` and stores it in the repositories that have `cluster: true`.',
    ...mutation('operator'),
    timeLimitMs: waitTimeLimitMs,
    examples: ['trellis backup cluster'],
    answer: typed<BackupStatus>(),
    view: statusText,
    isFailure: hasFailed,
  }),
  'backup copies': command({
    summary: 'Show the last good daily backups of the cluster',
    about: 'Exits with code 1 if a backup has failed or is overdue.',
    ...readOnlyAccess,
    examples: ['trellis backup copies'],
    answer: typed<BackupStatus>(),
    view: statusText,
    isFailure: hasFailed,
  }),
  'backup write': command({
    summary: "Write this vault host's copy of the daily backup; other hosts call this",
    ...mutation('operator'),
    timeLimitMs: waitTimeLimitMs,
    flags: [booleanFlag('deliver', 'Pass it to the command and the repositories')],
    answer: typed<unknown>(),
  }),
});
