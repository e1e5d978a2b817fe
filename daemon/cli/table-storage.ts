/** Commands for managing storage. */
import type { SnapshotAnswer } from '../operations/storage/storage-answers.ts';
import type { Command, Flag, Positional } from './spec.ts';
import { dryRunFlag, editFlags } from './table-cluster.ts';

const storagePositional: Positional = { name: 'NAME', param: 'name', complete: 'storage' };

const hostFlag: Flag = {
  name: 'host',
  kind: 'string',
  value: 'HOST',
  summary: 'which one, where several have it',
  complete: 'host',
};

export const storageCommands: readonly Command[] = [
  {
    words: ['storage', 'ls'],
    section: 'leases',
    summary: 'list storage with its primary, replicas, lag and data that was set aside',
    examples: ['trellis storage ls', 'trellis storage ls --json'],
    call: 'storage/ls',
    view: 'storageLs',
  },
  {
    words: ['storage', 'snapshots'],
    section: 'leases',
    summary: 'list the snapshots of a storage',
    positionals: [storagePositional],
    flags: [
      { name: 'all', kind: 'boolean', summary: 'include snapshots kept only for replication' },
    ],
    examples: ['trellis storage snapshots shop'],
    call: 'storage/snapshots',
    view: 'storageSnapshots',
  },
  {
    words: ['storage', 'snapshot'],
    section: 'leases',
    summary: 'take a snapshot of a storage, or delete one',
    about:
      'Services keep running. The snapshot is replicated to the other hosts, and is kept until you delete it with --rm.',
    positionals: [storagePositional, { name: 'LABEL', param: 'label', isOptional: true }],
    flags: [
      {
        name: 'rm',
        kind: 'string',
        value: 'SNAPSHOT',
        summary: 'delete the snapshot with this ID or label',
      },
      dryRunFlag,
    ],
    examples: [
      'trellis storage snapshot shop before-import',
      'trellis storage snapshot shop --rm before-import',
    ],
    call: 'storage/snapshot',
    view: 'storageSnapshot',
    isFailure: (data) => (data as SnapshotAnswer).snapshot?.hosts.length === 0,
    confirm: async (run) =>
      run.params['rm'] === undefined
        ? { lines: [] }
        : (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['storage', 'rollback'],
    section: 'leases',
    summary: 'replace the data of a storage with a snapshot',
    about:
      'Stops the services of the storage, takes a snapshot of the current data, replaces the data, and starts the services. ' +
      'A time (14:02, 2026-12-20T14:02Z, or 3h for three hours ago; UTC by default) means the newest snapshot at or before it.',
    positionals: [storagePositional],
    flags: [
      {
        name: 'to',
        kind: 'string',
        value: 'SNAPSHOT|TIME',
        summary: 'ID or label of a snapshot, or a time',
      },
      dryRunFlag,
    ],
    examples: [
      'trellis storage rollback shop --to before-import',
      'trellis storage rollback shop --to 3h --dry-run',
    ],
    call: 'storage/rollback',
    view: 'storageRollback',
    confirm: async (run) => (await import('./confirm.ts')).whatRollbackReplaces(run),
  },
  {
    words: ['storage', 'convert'],
    section: 'leases',
    summary: 'change the replication method of a storage',
    about:
      'Copies the files while the services run, then stops the services for a last pass and a checksum verification. The ' +
      'previous files are kept until you discard them. Snapshots need level 7, and btrfs on all hosts of the role.',
    positionals: [storagePositional],
    flags: [
      {
        name: 'to',
        kind: 'string',
        value: 'METHOD',
        summary: 'snapshots (default) or rsync',
        complete: ['snapshots', 'rsync'],
      },
      { ...dryRunFlag, view: 'storageConvert' },
    ],
    examples: ['trellis storage convert shop', 'trellis storage convert shop --to rsync'],
    call: 'storage/convert',
    view: 'storageConvert',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['storage', 'begin'],
    section: 'leases',
    summary: 'say on which host it begins, with what that has under its path now',
    about:
      'For storage whose files are on one host: where several hosts have files and nobody ran on any of them through Trellis, ' +
      'where the host with the files is gone, or where its disk is another one. What other hosts have stays where it is.',
    positionals: [storagePositional],
    flags: [
      { name: 'on', kind: 'string', value: 'HOST', summary: 'whose files count', complete: 'host' },
      ...editFlags,
    ],
    examples: ['trellis storage begin pgdata --on h2'],
    call: 'storage/begin',
    view: 'edited',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['storage', 'restore'],
    section: 'leases',
    summary: 'go on with what was set aside',
    about:
      'ASIDE is what `trellis storage ls` shows. Its host must have the storage, and what uses that must be stopped: this says which ' +
      'commands do so. What lies under the path until then is set aside itself.',
    positionals: [storagePositional, { name: 'ASIDE', param: 'aside' }],
    flags: [hostFlag, dryRunFlag],
    examples: ['trellis storage restore dbdata aside-copy-3-41 --host h2'],
    call: 'storage/restore',
    view: 'storageRestore',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
  {
    words: ['storage', 'discard'],
    section: 'leases',
    summary: 'delete what was set aside beside a storage, for good',
    about:
      'NAME is a storage, or the path of one that is wanted no more; ASIDE is what `trellis storage ls` shows. It may hold what no ' +
      'other host has: look into it first, beside the path on its host, in .NAME.trellis.',
    positionals: [storagePositional, { name: 'ASIDE', param: 'aside' }],
    flags: [hostFlag, dryRunFlag],
    examples: [
      'trellis storage discard dbdata aside-3',
      'trellis storage discard dbdata aside-3 --host h1 --yes',
    ],
    call: 'storage/discard',
    view: 'storageDiscard',
    confirm: async (run) => (await import('./confirm.ts')).whatDryRunSays(run),
  },
];
