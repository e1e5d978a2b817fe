/** Commands for pools and iSCSI volumes. */
import {
  confirmDryRun,
  dryRunFlag,
  hostArg,
  mutation,
  readOnlyAccess,
  stringFlag,
  timeoutFlag,
  waitFlag,
} from '../../daemon/commands/flags.ts';
import { recordTable } from '../../daemon/commands/layout.ts';
import type { BlockAnswer, PoolList } from './answers.ts';
import { formatCopy, formatSize } from './format.ts';
import { command, section, typed } from '../../daemon/commands/command.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';

const dayMs = 86_400_000;
const acts = {
  ...mutation('operator'),
  otherEnv: 'forward',
  timeLimitMs: dayMs,
  view: ({ plan }: BlockAnswer) => plan.join('\n'),
} as const;
const internal = { ...mutation('operator'), timeLimitMs: dayMs } as const;
const volumeArg = { name: 'NAME', param: 'name', complete: 'storage', min: 1, max: 80 } as const;
const copyArg = {
  name: 'COPY',
  param: 'copy',
  pattern: [/^[0-9a-f]{12}$/, 'must be an ID'],
} as const;
const text = <const Name extends string>(name: Name, value: string, summary: string) =>
  stringFlag(name, value, summary, { min: 1, max: 300 });
const longTimeoutFlag = {
  ...timeoutFlag,
  summary: 'Maximum time to wait (default: 12h)',
  max: dayMs - 60_000,
  default: dayMs / 2,
} as const;

function poolsView({ pools, volumes }: PoolList, { style }: ViewContext): string {
  const poolRows = pools.map((one) => ({
    POOL: one.name,
    HOST: one.host,
    PATH: one.path,
    SIZE: formatSize(one.sizeBytes),
    RESERVED: formatSize(one.reservedBytes),
    FREE: formatSize(one.freeBytes),
    PROBLEM: one.problem,
  }));
  const volumeRows = volumes.map((one) => ({
    VOLUME: one.name,
    SIZE: formatSize(one.sizeBytes),
    STATE: one.state,
    HOST: one.host,
    COPIES: one.copies.map(formatCopy).join(', '),
    DETAILS: one.details,
  }));
  return [
    recordTable(poolRows, style) || 'No pools. Add one with `trellis pool add HOST --size SIZE`.',
    recordTable(volumeRows, style),
  ]
    .map((table) => table.trimEnd())
    .filter(Boolean)
    .join('\n\n');
}

export default section('experimental', {
  'pool ls': command({
    summary: 'List pools, and the iSCSI volumes in them with the state of each copy',
    ...readOnlyAccess,
    examples: ['trellis pool ls'],
    answer: typed<PoolList>(),
    view: poolsView,
  }),
  'pool add': command({
    summary: "Offer a host's disk space for iSCSI volumes, or resize a pool",
    about:
      'By default, the pool is in /var/lib/trellis-pool, next to the replicated storage. A disk with data is formatted only if --erase names it.',
    ...acts,
    access: 'admin',
    audited: ['size', 'path', 'disk', 'erase'],
    answer: typed<BlockAnswer>(),
    positionals: [hostArg],
    flags: [
      text('size', 'SIZE', 'Space that volumes may reserve, such as 100Gi (default: a whole disk)'),
      text('path', 'DIR', 'Directory on an existing file system'),
      text('disk', 'DISK', 'Empty disk to format with btrfs, by name or serial number'),
      text('erase', 'DISK', 'Format this disk, and destroy its data'),
      dryRunFlag,
    ],
    examples: ['trellis pool add h1 --size 100Gi', 'trellis pool add h2 --disk sdb --dry-run'],
    confirm: confirmDryRun,
  }),
  'pool rm': command({
    summary: "Move a pool's copies to other pools, and remove it",
    about: 'Volumes stay in use, with all their copies. If you interrupt it, run it again.',
    ...acts,
    access: 'admin',
    audited: ['pool'],
    answer: typed<BlockAnswer>(),
    positionals: [{ name: 'POOL', param: 'pool', min: 1, max: 80 }],
    flags: [dryRunFlag, longTimeoutFlag],
    examples: ['trellis pool rm h1 --dry-run'],
    confirm: confirmDryRun,
  }),
  'pool discard': command({
    summary: "Permanently delete an unused volume, or a volume's unused copies",
    ...acts,
    answer: typed<BlockAnswer>(),
    positionals: [volumeArg],
    flags: [dryRunFlag],
    examples: ['trellis pool discard pgdata --dry-run'],
    confirm: confirmDryRun,
  }),
  'storage grow': command({
    summary: 'Enlarge an iSCSI volume while it is in use',
    about: 'SIZE is the new size, or an increase such as +10Gi. A volume cannot shrink.',
    ...acts,
    audited: ['size'],
    answer: typed<BlockAnswer>(),
    positionals: [volumeArg, { name: 'SIZE', param: 'size', min: 1, max: 32 }],
    flags: [dryRunFlag, timeoutFlag],
    examples: ['trellis storage grow pgdata +10Gi'],
    confirm: confirmDryRun,
  }),
  'storage repair': command({
    summary: 'Replace the lost copy of an iSCSI volume',
    about: 'A copy whose host comes back needs no repair; it catches up automatically.',
    ...acts,
    answer: typed<BlockAnswer>(),
    positionals: [volumeArg],
    flags: [
      dryRunFlag,
      { ...waitFlag, summary: 'Wait until the new copy is complete' },
      longTimeoutFlag,
    ],
    examples: ['trellis storage repair pgdata --wait'],
    confirm: confirmDryRun,
  }),
  'pool accept': command({
    summary: 'Continue a waiting volume with the copy on one host, for `storage init`',
    ...internal,
    otherEnv: 'forward',
    positionals: [volumeArg, hostArg],
    flags: [dryRunFlag],
    answer: typed<BlockAnswer>(),
  }),
  'pool prepare': command({
    summary: "Create a pool's directory on this host, or format a disk for it",
    ...internal,
    access: 'admin',
    flags: [
      text('path', 'DIR', 'Directory of the pool'),
      text('disk', 'DISK', 'Disk to format'),
      text('fingerprint', 'HASH', 'Contents that the disk must still have'),
      dryRunFlag,
    ],
    otherEnv: 'refuse',
    audited: ['path', 'disk'],
    answer: typed<{
      readonly path: string;
      readonly freeBytes: number;
      readonly disk?: { id: string; contents: string; isEmpty: boolean; fingerprint: string };
    }>(),
  }),
  'pool reserve': command({
    summary: "Create or enlarge a copy in one of this host's pools",
    ...internal,
    privilege: 'depends',
    positionals: [copyArg],
    audited: ['pool', 'volume', 'volumeId', 'sizeBytes', 'cloneOf', 'copy'],
    answer: typed<null>(),
  }),
  'pool delete-copy': command({
    summary: 'Delete a copy from this host that no volume lists',
    ...internal,
    positionals: [copyArg],
    audited: ['copy'],
    answer: typed<null>(),
  }),
  'pool accept-copy': command({
    summary: 'Let a volume start from the copy on this host alone',
    ...internal,
    positionals: [copyArg],
    audited: ['copy'],
    answer: typed<null>(),
  }),
});
