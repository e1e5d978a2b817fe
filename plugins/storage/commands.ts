/** Commands for managing storage. */
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  editFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
  verboseFlag,
} from '../../daemon/commands/flags.ts';
import type { PathContents } from '../storage-api.ts';
import {
  hereParam,
  quarantineArgs,
  quarantineHostFlag,
  storageArg,
  storageHostFlag,
} from './cli/arguments.ts';
import {
  convertSummary,
  copySummary,
  moveSummary,
  rollbackSummary,
  snapshotSummary,
  snapshotTable,
  storageTable,
  verifySummary,
} from './cli/views.ts';
import type {
  ConvertAnswer,
  DiscardAnswer,
  StorageCopyAnswer,
  StorageMoveAnswer,
  RollbackAnswer,
  SnapshotAnswer,
  SnapshotsAnswer,
  StorageRow,
  VerifyAnswer,
} from './operations/storage-answers.ts';
import { quarantineCommands } from './quarantine/commands.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import { editView } from '../../daemon/commands/views/edits.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

/** The timeout is long because services may have a long stop grace period, and storage may have millions of files. */
const changesData = { ...mutation('operator'), timeLimitMs: 3_600_000 } as const;

const quarantineFlags = [quarantineHostFlag, dryRunFlag, hereParam] as const;

const storageCommands = section('leases', {
  'storage ls': command({
    summary: 'List storage with its primary, replicas, lag and quarantined data',
    ...readOnlyAccess,
    flags: [verboseFlag('Also show the epoch of each copy')],
    examples: ['trellis storage ls', 'trellis storage ls --json'],
    answer: typed<readonly StorageRow[]>(),
    view: storageTable,
  }),
  'storage snapshots': command({
    summary: 'List the snapshots of a storage',
    ...readOnlyAccess,
    positionals: [storageArg],
    flags: [booleanFlag('all', 'Include snapshots that are kept only for replication'), hereParam],
    examples: ['trellis storage snapshots shop'],
    answer: typed<SnapshotsAnswer>(),
    view: snapshotTable,
  }),
  'storage snapshot': command({
    summary: 'Create or delete a storage snapshot',
    about:
      'Services keep running. The snapshot is replicated to the other hosts, and is kept until you delete it with --rm.',
    ...changesData,
    positionals: [
      storageArg,
      {
        name: 'LABEL',
        param: 'label',
        isOptional: true,
        // The label becomes part of a directory name; see `host/btrfs/snapshots.ts`.
        pattern: [
          /^[A-Za-z0-9][A-Za-z0-9.-]{0,39}$/,
          'must be at most 40 letters, digits, dots and hyphens',
        ],
      },
    ],
    flags: [
      stringFlag('rm', 'SNAPSHOT', 'Delete the snapshot with this ID or label', {
        min: 1,
        max: 64,
      }),
      dryRunFlag,
      hereParam,
    ],
    examples: [
      'trellis storage snapshot shop before-import',
      'trellis storage snapshot shop --rm before-import',
    ],
    audited: ['label', 'rm'],
    answer: typed<SnapshotAnswer>(),
    view: snapshotSummary,
    isFailure: ({ snapshot }) => snapshot?.hosts.length === 0,
    confirm: async (run) =>
      run.params['rm'] === undefined ? { lines: [] } : await confirmDryRun(run),
  }),
  'storage rollback': command({
    summary: 'Roll storage data back to a snapshot',
    about:
      'Stops the services that use the storage, takes a snapshot of the current data, replaces the data, and restarts the services. ' +
      'A time (14:02, 2026-12-20T14:02Z, or 3h for three hours ago; UTC by default) means the newest snapshot at or before it.',
    ...changesData,
    positionals: [storageArg],
    flags: [
      stringFlag('to', 'SNAPSHOT|TIME', 'Snapshot to restore, given as an ID, a label or a time', {
        isRequired: true,
        min: 1,
        max: 64,
      }),
      dryRunFlag,
      hereParam,
    ],
    examples: [
      'trellis storage rollback shop --to before-import',
      'trellis storage rollback shop --to 3h --dry-run',
    ],
    audited: ['to'],
    answer: typed<RollbackAnswer>(),
    view: rollbackSummary,
    confirm: async (run) => {
      const { dryRun } = await import('../../daemon/commands/confirm.ts');
      const { plan = [], snapshot } = await dryRun<RollbackAnswer>(run);
      // Otherwise a relative time such as `1h` could select a different snapshot by the time the user confirms.
      return { lines: plan, params: { to: snapshot.id } };
    },
  }),
  'storage verify': command({
    summary: 'Compare replicas with their primary, and repair those that differ',
    about:
      'Reads all files on both hosts at low priority, while the services run. A replica that differs is quarantined and copied again, ' +
      'and its host cannot take over until the copy is complete. Exits with code 1 unless every replica was identical. ' +
      'Trellis also verifies each replica once a week.',
    ...changesData,
    timeLimitMs: 7 * 24 * 3_600_000,
    positionals: [{ ...storageArg, isOptional: true }],
    flags: [dryRunFlag, hereParam],
    examples: ['trellis storage verify', 'trellis storage verify shop'],
    answer: typed<VerifyAnswer>(),
    view: verifySummary,
    isFailure: ({ replicas }) => replicas.some(({ result }) => result !== 'identical'),
  }),
  'storage convert': command({
    summary: 'Change how a storage is replicated',
    about:
      'Copies the files while the services run, then stops the services for a last pass and a checksum verification. The ' +
      'command ends when the services are ready again. The previous files are kept until you discard them. Snapshots require feature level 7, and btrfs on all hosts of the role.',
    ...changesData,
    // All data is copied and then read again for verification.
    timeLimitMs: 24 * 3_600_000,
    positionals: [storageArg],
    flags: [
      stringFlag('to', 'METHOD', 'Replication method: snapshots (default) or rsync', {
        choices: ['snapshots', 'rsync'],
        default: 'snapshots',
      }),
      { ...dryRunFlag, view: convertSummary },
      hereParam,
    ],
    examples: ['trellis storage convert shop', 'trellis storage convert shop --to rsync'],
    answer: typed<ConvertAnswer>(),
    view: convertSummary,
    confirm: confirmDryRun,
  }),
  'storage move': command({
    summary: "Move a storage's files to another disk of their host",
    about:
      'Copies the files while the services run, then stops the services for a last pass and a checksum verification. The ' +
      "storage's path becomes a symbolic link to the new directory. The previous files are kept until you discard them.",
    ...changesData,
    timeLimitMs: 24 * 3_600_000,
    positionals: [storageArg],
    flags: [
      stringFlag('to', 'DIRECTORY', 'New directory, whose parent must exist', {
        isRequired: true,
        min: 1,
        max: 512,
      }),
      storageHostFlag('Host whose files to move; defaults to the host that uses them'),
      { ...dryRunFlag, view: moveSummary },
      hereParam,
    ],
    examples: ['trellis storage move shop --to /mnt/data/shop'],
    audited: ['to'],
    answer: typed<StorageMoveAnswer>(),
    view: moveSummary,
    confirm: confirmDryRun,
  }),
  'storage copy': command({
    summary: 'Copy a directory or file to another path in the same storage',
    about:
      'Use this to carry data over to a renamed volume. FROM and TO are relative to the storage. First stop the services that mount them. ' +
      'Owners and permissions are kept. If TO has data, it is moved to a new directory before-copy-TIME in the storage.',
    ...changesData,
    timeLimitMs: 24 * 3_600_000,
    positionals: [
      storageArg,
      { name: 'FROM', param: 'from', min: 1, max: 512 },
      { name: 'TO', param: 'to', min: 1, max: 512 },
    ],
    flags: [dryRunFlag, hereParam],
    examples: ['trellis storage copy shop volumes/data volumes/pg'],
    audited: ['from', 'to'],
    answer: typed<StorageCopyAnswer>(),
    view: copySummary,
    confirm: confirmDryRun,
  }),
  'storage init': command({
    alias: ['storage', 'begin'],
    call: 'storage/begin',
    summary: 'Initialize storage from the files on one host',
    about:
      'Use this for storage whose files live on one host, if several hosts have files at its path and Trellis has not used any of them, ' +
      "if the host with the files is gone, or if that host's disk was replaced. Files on other hosts are not touched.",
    ...changesData,
    positionals: [storageArg],
    flags: [
      {
        ...storageHostFlag("Host whose files become the storage's data"),
        name: 'on',
        isRequired: true,
      },
      ...editFlags,
      hereParam,
    ],
    examples: ['trellis storage init pgdata --on h2'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'storage rm': command({
    summary: 'Remove a storage that was created by `backup restore --as`',
    about:
      'Its files stay at its path, where `trellis storage ls` lists them until you delete them.',
    ...changesData,
    positionals: [storageArg],
    flags: editFlags,
    examples: ['trellis storage rm shop-monday'],
    answer: typed<EditAnswer>(),
    view: editView,
    confirm: confirmDryRun,
  }),
  'storage restore': command({
    summary: 'Replace the data of a storage with quarantined data',
    about:
      'DATA is the name of the quarantined data, as shown by `trellis storage ls`. Its host must be the primary, and the services that use the storage must be stopped. If not, the error lists the ' +
      'commands to run first. The data being replaced is quarantined in turn.',
    ...changesData,
    positionals: quarantineArgs,
    flags: quarantineFlags,
    examples: ['trellis storage restore dbdata aside-copy-3-41 --host h2'],
    audited: ['aside'],
    answer: typed<DiscardAnswer>(),
    view: ({ name, aside, host }) =>
      `restored ${name} from ${aside} on ${host}: you can now start the services that use it`,
    confirm: confirmDryRun,
  }),
  'storage discard': command({
    summary: 'Permanently delete quarantined storage data',
    about:
      'NAME is a storage, or the path of a storage that was removed. DATA is the name of the quarantined data, as shown by `trellis storage ls`. It may contain changes that no ' +
      'other host has, so inspect it first with `trellis storage files` or `trellis storage clone`.',
    ...changesData,
    positionals: quarantineArgs,
    flags: quarantineFlags,
    examples: [
      'trellis storage discard dbdata aside-3',
      'trellis storage discard dbdata aside-3 --host h1 --yes',
    ],
    audited: ['aside'],
    answer: typed<DiscardAnswer>(),
    view: ({ name, aside, host }) => `deleted quarantined data ${aside} of ${name} from ${host}`,
    confirm: confirmDryRun,
  }),
  'storage look': command({
    summary: 'Check whether this host has files at a path',
    access: 'operator',
    privilege: 'depends',
    isMutation: false,
    positionals: [{ name: 'PATH', param: 'path', min: 1, max: 512 }],
    otherEnv: 'refuse',
    audited: ['path'],
    answer: typed<PathContents>(),
  }),
});

export default { ...storageCommands, ...quarantineCommands };
