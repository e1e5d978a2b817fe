/** `trellis backup restore`, and the operation that runs it on the storage's host. */
import { dryRunFlag, mutation, stringFlag } from '../../../daemon/commands/flags.ts';
import type { BackupRow } from '../answers.ts';
import { command, section, typed } from '../../../daemon/commands/command.ts';

export interface RestoreAnswer {
  /** The storage that receives the data. */
  readonly name: string;
  readonly host: string;
  readonly path: string;
  readonly backup: BackupRow;
  /** True if the storage was created for this restore. */
  readonly isNew: boolean;
  /** The commands that bring the replaced data back. Empty if there was none. */
  readonly undo: readonly string[];
  /** The command that deletes the replaced data, or null. */
  readonly discard: string | null;
  /** Set by a dry run. */
  readonly plan?: readonly string[];
}

const restoresData = {
  ...mutation('operator'),
  timeLimitMs: 7 * 24 * 3_600_000,
} as const;

const storageArg = { name: 'NAME', param: 'name', complete: 'storage', isName: true } as const;

const nameFlag = <const Name extends string>(name: Name, value: string, summary: string) =>
  stringFlag(name, value, summary, { isName: true });

function restoreSummary({ name, host, path, backup, isNew, undo, discard }: RestoreAnswer): string {
  const lines = [`restored backup ${backup.id} of ${backup.storage} to ${path} on ${host}`];
  if (isNew)
    lines.push(
      `to run a Compose project on the new storage: trellis apply --project ${name}`,
      `to remove the new storage: trellis storage rm ${name}`,
    );
  if (undo.length > 0) lines.push(`to undo: ${undo.join(' && ')}`);
  if (discard !== null) lines.push(`to delete the previous data: ${discard}`);
  return lines.join('\n');
}

export const restoreCommands = section('leases', {
  'backup restore': command({
    summary: 'Restore storage data from a backup',
    about:
      'Downloads the backup while the services run. Then stops them, keeps the current data as a snapshot or as quarantined data, ' +
      'swaps in the backup and starts them again. If the download fails or you interrupt it, the data stays as it is. ' +
      'If only a standby has the repository, the storage first moves to that host.',
    ...restoresData,
    positionals: [storageArg],
    flags: [
      stringFlag(
        'from',
        'ID',
        'Backup to restore, as shown by `trellis backup ls` (default: latest)',
        {
          pattern: [/^(latest|[0-9a-f]{8,64})$/, 'must be `latest` or the ID of a backup'],
          default: 'latest',
        },
      ),
      nameFlag('repository', 'NAME', 'Repository to restore from (default: search all)'),
      nameFlag('as', 'STORAGE', 'Restore to this storage instead, and create it if necessary'),
      nameFlag('role', 'ROLE', 'Role of a new storage (default: that of NAME, or the only role)'),
      stringFlag('on', 'HOST', 'Host that receives the data of a storage without a primary', {
        complete: 'host',
        min: 1,
        max: 64,
      }),
      dryRunFlag,
    ],
    examples: [
      'trellis backup restore shop',
      'trellis backup restore shop --from 4f2a91c7 --as shop-monday',
    ],
    audited: ['from'],
    answer: typed<RestoreAnswer>(),
    view: restoreSummary,
    confirm: async (run) => {
      const { dryRun } = await import('../../../daemon/commands/confirm.ts');
      const { plan = [], backup } = (await dryRun(run)) as RestoreAnswer;
      // Otherwise a backup that finishes while the prompt is shown would become `latest`.
      return { lines: plan, params: { from: backup.id, repository: backup.repository } };
    },
  }),
  'backup download': command({
    summary: 'Replace the data of a storage on this host with a backup',
    ...restoresData,
    positionals: [
      storageArg,
      { name: 'REPOSITORY', param: 'repository', isName: true },
      { name: 'ID', param: 'id', pattern: [/^[0-9a-f]{8,64}$/, 'must be the ID of a backup'] },
      {
        name: 'ROOT',
        param: 'root',
        isOptional: true,
        pattern: [/^\d{1,10}:\d{1,10}:[0-7]{1,4}$/, 'must have the form UID:GID:MODE'],
      },
    ],
    audited: ['id', 'root'],
    answer: typed<{ readonly snapshot?: string; readonly quarantined?: string }>(),
  }),
});
