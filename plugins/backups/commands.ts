/** Commands for backup repositories and for backups of storage. */
import {
  booleanFlag,
  editsConfiguration,
  confirmDryRun,
  dryRunFlag,
  editFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
} from '../../daemon/commands/flags.ts';
import type * as Answers from './answers.ts';
import { restoreCommands } from './restore/commands.ts';
import * as views from './cli/views.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

const timeLimitMs = 7 * 86_400_000;

const nameArg = { name: 'NAME', param: 'name', complete: 'repository', isName: true } as const;
const storageArg = {
  name: 'STORAGE',
  param: 'storage',
  complete: 'storage',
  isName: true,
} as const;
const here = booleanFlag('here', 'Use only this host', { only: 'api' });
const secretFlag = { kind: 'string', value: 'SECRET', complete: 'secret', max: 200 } as const;
const passwordParam = {
  name: 'secret-value',
  kind: 'string',
  summary: 'The password',
  only: 'api',
} as const;

const own = section('desired state', {
  'repository ls': command({
    summary: 'List backup repositories and the state of their backups',
    ...readOnlyAccess,
    examples: ['trellis repository ls'],
    answer: typed<readonly Answers.RepositoryRow[]>(),
    view: views.repositoryTable,
  }),
  'repository add': command({
    summary: 'Add a restic repository for backups, and create it if it does not exist',
    about:
      'URL is s3:https://HOST/BUCKET/PATH, sftp:USER@HOST:/PATH or an absolute directory. Store the password and the credentials with `trellis secret put` first. Run the command again to change the options of a repository.',
    ...editsConfiguration,
    access: 'admin',
    positionals: [nameArg, { name: 'URL', param: 'url', max: 2_000 }],
    flags: [
      {
        ...secretFlag,
        name: 'password-secret',
        summary: 'The secret with the password that encrypts the repository',
        isRequired: true,
      },
      {
        ...secretFlag,
        name: 'credentials-secret',
        summary: 'The secret with AWS_… variables for S3, or with a private key for SFTP',
      },
      stringFlag(
        'host-key',
        'KEY',
        "The SFTP server's public key (default: trust the first key seen)",
        { max: 4_000 },
      ),
      booleanFlag('cluster', "Also store the cluster's daily backup there"),
      ...editFlags,
    ],
    examples: [
      'trellis repository add offsite s3:https://s3.example.com/backups --password-secret backup-password --credentials-secret backup-s3 --cluster',
      'trellis repository add nas /mnt/nas/restic --password-secret backup-password',
    ],
    audited: ['url'],
    answer: typed<EditAnswer & { readonly repository?: Answers.InitResult }>(),
    view: views.addedText,
  }),
  'repository init': command({
    summary: 'Create a repository that a file declares, or test the access to it',
    about:
      'A name refers to one repository, which Trellis recognizes by its ID. If that repository is missing, or another one has taken its place, this command changes nothing without --replace. It never deletes backups.',
    ...editsConfiguration,
    access: 'admin',
    positionals: [nameArg],
    flags: [
      booleanFlag(
        'replace',
        'Give up the previous repository, and use the one that is at the location now, or a new one',
      ),
      stringFlag('on', 'HOST', 'Open or create the repository from this host', {
        complete: 'host',
        min: 1,
        max: 64,
      }),
      here,
    ],
    examples: ['trellis repository init offsite', 'trellis repository init nas --replace --on h2'],
    answer: typed<Answers.InitResult>(),
    view: views.initText,
  }),
  'repository identify': command({
    summary: 'Report which repository this host has at a location; other hosts call this',
    ...readOnlyAccess,
    access: 'admin',
    timeLimitMs: 900_000,
    positionals: [nameArg],
    answer: typed<Answers.RepositoryPresence>(),
  }),
  'repository rm': command({
    summary: 'Remove a repository from the configuration, and keep its backups',
    ...editsConfiguration,
    access: 'admin',
    positionals: [nameArg],
    flags: editFlags,
    examples: ['trellis repository rm nas'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'repository test-password': command({
    summary: 'Test a password, or a stored version of it, on this host; other hosts call this',
    ...readOnlyAccess,
    access: 'operator',
    positionals: [nameArg],
    flags: [
      passwordParam,
      {
        name: 'version',
        kind: 'string',
        summary: 'The version of the secret',
        pattern: [/^[0-9a-f]{32}$/, 'must be 32 hexadecimal digits'],
        only: 'api',
      },
      here,
    ],
    answer: typed<Answers.PasswordTest>(),
  }),
  'repository add-key': command({
    summary: 'Add a password to a repository from this host; other hosts call this',
    ...mutation('admin'),
    timeLimitMs: 3_600_000,
    positionals: [nameArg],
    flags: [{ ...passwordParam, isRequired: true }, here],
    answer: typed<null>(),
  }),
  'backup run': command({
    summary: 'Back up a storage or Compose project now',
    about:
      'Uses the repository and the retention in its `backup` field. Interrupting the command cancels the backup.',
    ...mutation('operator'),
    timeLimitMs,
    positionals: [storageArg],
    flags: [here],
    examples: ['trellis backup run shop'],
    answer: typed<Answers.BackupResult>(),
    view: views.backupText,
  }),
  'backup resume': command({
    summary: 'Resume the paused backups of a storage with its current data',
    about:
      'Backups pause when a storage starts with empty or outdated data, or takes the name of an earlier one. To return to the backed-up data instead, run `trellis backup restore`.',
    ...mutation('operator'),
    positionals: [storageArg],
    flags: [dryRunFlag, here],
    examples: ['trellis backup resume shop'],
    answer: typed<Answers.ResumeResult>(),
    view: ({ storage }) =>
      `resumed the backups of ${storage}; to make one now, run \`trellis backup run ${storage}\``,
    confirm: confirmDryRun,
  }),
  'backup ls': command({
    summary: 'List the backups in the repositories, including those of other clusters',
    ...readOnlyAccess,
    timeLimitMs: 900_000,
    positionals: [{ ...storageArg, isOptional: true }],
    flags: [
      {
        ...nameArg,
        name: 'repository',
        param: 'repository',
        kind: 'string',
        value: 'NAME',
        summary: 'Read only this repository',
      },
      here,
    ],
    examples: ['trellis backup ls', 'trellis backup ls shop --repository offsite'],
    answer: typed<Answers.BackupList>(),
    view: views.backupTable,
    isFailure: ({ unreadable }) => unreadable.length > 0,
  }),
  'backup check': command({
    summary: 'Check a repository for damage',
    about: 'Checks the structure and reads back 5% of the data, as Trellis does once a week.',
    ...mutation('operator'),
    timeLimitMs,
    positionals: [{ ...nameArg, name: 'REPOSITORY' }],
    flags: [booleanFlag('read-data', 'Read back all data'), here],
    examples: ['trellis backup check offsite --read-data'],
    answer: typed<Answers.CheckResult>(),
    view: ({ repository, readPercent }) =>
      `repository ${repository} has no errors; ${readPercent}% of its data was read back`,
  }),
});

export default { ...own, ...restoreCommands };
