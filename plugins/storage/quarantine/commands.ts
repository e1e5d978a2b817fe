/** Commands that inspect quarantined data without changing it. */
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  mutation,
  readOnlyAccess,
  stringFlag,
} from '../../../daemon/commands/flags.ts';
import { hereParam, quarantineArgs, quarantineHostFlag, storageArg } from '../cli/arguments.ts';
import type {
  CloneAnswer,
  FileChunk,
  FilesAnswer,
  QuarantinedRow,
  ReadAnswer,
} from '../operations/storage-answers.ts';
import { formatElapsed, formatTable, when } from '../../../daemon/commands/layout.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { inspectAdvice } from './text.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { command, section, typed } from '../../../daemon/commands/command.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';

const readsData = { access: 'operator', privilege: 'depends', isMutation: false } as const;
const pathArg = { name: 'PATH', param: 'path', min: 1, max: 4_096 } as const;

export const quarantineCommands = section('leases', {
  'storage quarantined': command({
    summary: 'List quarantined data with its host, path, age, size and reason',
    ...readOnlyAccess,
    positionals: [{ ...storageArg, isOptional: true }],
    examples: ['trellis storage quarantined', 'trellis storage quarantined shop'],
    answer: typed<readonly QuarantinedRow[]>(),
    view: quarantineTable,
  }),
  'storage files': command({
    summary: 'List the files in quarantined data',
    about:
      'DATA is a name from `trellis storage quarantined`. PATH is relative to the quarantined directory. Symbolic links are not followed.',
    ...readsData,
    positionals: [...quarantineArgs, { ...pathArg, isOptional: true, default: '.' }],
    flags: [quarantineHostFlag, hereParam],
    examples: ['trellis storage files shop aside-3', 'trellis storage files shop aside-3 volumes'],
    audited: ['aside', 'path'],
    answer: typed<FilesAnswer>(),
    view: fileTable,
  }),
  'storage cat': command({
    summary: 'Print a file from quarantined data',
    ...readsData,
    positionals: [...quarantineArgs, pathArg],
    flags: [
      booleanFlag(
        'tar',
        'Print a tar archive of the file or directory, with owners and permissions',
      ),
      quarantineHostFlag,
      hereParam,
    ],
    examples: [
      'trellis storage cat shop aside-3 volumes/data/orders.csv',
      'trellis storage cat shop aside-3 volumes/data --tar',
    ],
    audited: ['aside', 'path'],
    answer: typed<ReadAnswer>(),
    messages: typed<FileChunk>(),
    handler: () => import('../cli/read.ts'),
  }),
  'storage cp': {
    call: 'storage/cat',
    summary: 'Copy a file or directory from quarantined data to this machine',
    about:
      'Creates DIRECTORY, which must not exist yet, and puts the file or the contents of the directory there. The copies belong to you.',
    positionals: [
      ...quarantineArgs,
      pathArg,
      { name: 'DIRECTORY', param: 'directory', complete: 'file', only: 'cli' },
    ],
    flags: [quarantineHostFlag],
    examples: ['trellis storage cp shop aside-3 volumes/uploads ./recovered'],
    handler: () => import('../cli/read.ts'),
  },
  'storage clone': command({
    summary: 'Start a scratch project on a copy of quarantined data',
    about:
      "Copies the data to a new storage on its host, and starts copies of the storage's services on it. They have no published ports, " +
      'sites, jobs, backups or host mounts, and can reach only each other. Use them with `trellis exec`, and remove them with `trellis down`.',
    ...mutation('operator'),
    timeLimitMs: 24 * 3_600_000,
    positionals: quarantineArgs,
    flags: [
      stringFlag('as', 'PROJECT', 'Name of the scratch project (default: NAME-scratch)', {
        isName: true,
        max: 40,
      }),
      quarantineHostFlag,
      dryRunFlag,
      hereParam,
    ],
    examples: [
      'trellis storage clone shop aside-3',
      'trellis storage clone shop aside-3 --as lost',
    ],
    audited: ['aside'],
    answer: typed<CloneAnswer>(),
    view: cloneSummary,
    confirm: confirmDryRun,
  }),
});

function quarantineTable(rows: readonly QuarantinedRow[], { style }: ViewContext): string {
  const [first] = rows;
  if (first === undefined) return 'no data is quarantined';
  const lines = rows.map(({ storage, name, host, at, bytes, reason, path }) => [
    storage,
    name,
    host,
    formatElapsed(Math.max(0, Date.now() - Date.parse(at))),
    bytes === null ? '' : formatBytes(bytes),
    path,
    reason,
  ]);
  const head = ['STORAGE', 'DATA', 'HOST', 'AGE', 'SIZE', 'PATH', 'REASON'];
  const { storage, name, host } = first;
  const discard = `delete them permanently with \`trellis storage discard ${shellQuote(storage)} ${name} --host ${host}\``;
  const advice = [inspectAdvice(storage, name, host), discard].map((line) => style.dim(line));
  return [formatTable(head, lines, style), ...advice].join('\n');
}

function fileTable({ entries, isCut }: FilesAnswer, { style }: ViewContext): string {
  const lines = entries.map(({ name, type, mode, owner, bytes, modifiedAt, target }) => [
    mode,
    owner,
    type === 'file' ? formatBytes(bytes) : '',
    when(modifiedAt),
    `${name}${type === 'directory' ? '/' : ''}${target === undefined ? '' : ` -> ${target}`}`,
  ]);
  const text = formatTable(['MODE', 'OWNER', 'SIZE', 'MODIFIED', 'NAME'], lines, style);
  const note = `only ${entries.length} entries are listed; \`trellis storage cp\` copies all of them`;
  return isCut ? `${text}${style.warn(note)}` : text || 'the directory is empty';
}

function cloneSummary({ project, host, path, services }: CloneAnswer): string {
  const [first] = services;
  return [
    `copied the data to ${path} on ${host}`,
    ...(first === undefined
      ? []
      : [`starting ${services.join(', ')}; open a shell with \`trellis shell ${first}\``]),
    `to remove the scratch project, run \`trellis down ${project}\`, and then \`rm -r ${shellQuote(path)}\` on ${host}`,
  ].join('\n');
}
