/** Formats the output of the `storage` commands. */
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type {
  ConvertAnswer,
  StorageMoveAnswer,
  RollbackAnswer,
  SnapshotAnswer,
  SnapshotsAnswer,
  StorageCopyAnswer,
  StorageCopyRow,
  StorageRow,
  VerifyAnswer,
} from '../operations/storage-answers.ts';
import { describeVerified } from '../verify-text.ts';
import { formatState, formatTable, when } from '../../../daemon/commands/layout.ts';
import { shellQuote } from '../../../crdt/text.ts';
import type { Style, ViewContext } from '../../../daemon/commands/terminal.ts';

export function storageTable(rows: readonly StorageRow[], { style, params }: ViewContext): string {
  const lines = rows.flatMap((row) =>
    row.hosts
      .flatMap((copy) => [
        ...(row.id === '' || hasOnlyQuarantine(copy) ? [] : [replicaRow(row, copy, style)]),
        ...(copy.isLeft === true
          ? [[copy.host, style.warn('unused'), '', '', '', 'the data is kept but no longer used']]
          : []),
        ...(copy.asides ?? []).map(({ name, at, bytes }) => {
          const many = bytes === null ? '' : formatBytes(bytes);
          return [copy.host, style.warn('quarantined'), '', '', many, `${name}, since ${when(at)}`];
        }),
      ])
      .map((line, index) => [
        ...(index === 0
          ? [row.name, row.method ?? (row.driver === 'iscsi' ? 'iscsi' : '')]
          : ['', '']),
        ...line,
      ]),
  );
  const head = ['STORAGE', 'METHOD', 'HOST', 'STATE', 'EPOCH', 'LAG', 'SIZE', ''];
  const left = rows.find(({ hosts }) => hosts.some(({ isLeft }) => isLeft === true));
  const hint = `unused data is reused if you apply its project's file again; to delete it permanently, run \`find ${shellQuote(left?.path ?? '')} -mindepth 1 -delete\` on its host`;
  const shown = (cells: readonly string[]): readonly string[] =>
    params['verbose'] === true ? cells : cells.toSpliced(head.indexOf('EPOCH'), 1);
  const text =
    formatTable(shown(head), lines.map(shown), style) ||
    'no storage is configured, and no host reports any storage data';
  const notes = [
    ...rows.flatMap(({ name, lostWrites: lost }) =>
      lost === undefined ? [] : style.warn(`${name} ${lost.text}; ${lost.todo}`),
    ),
    ...(left === undefined ? [] : [style.dim(hint)]),
  ];
  return notes.length === 0 ? text : [text.trimEnd(), '', ...notes].join('\n');
}

export function snapshotTable(
  { name, snapshots, unreachable }: SnapshotsAnswer,
  { style }: ViewContext,
): string {
  const rows = snapshots.map(({ id, label, at, reason, hosts }) => [
    id,
    label,
    when(at),
    reason,
    hosts.join(', '),
  ]);
  return [
    formatTable(['ID', 'LABEL', 'TIME', 'KEPT AS', 'HOSTS'], rows, style).trimEnd() ||
      `no snapshots of ${name} were found`,
    ...unreachable.map(({ host, reason }) =>
      style.warn(`${host} ${reason}, so its snapshots are not listed`),
    ),
  ].join('\n');
}

export function snapshotSummary(
  { name, snapshot, unreachable }: SnapshotAnswer,
  { style }: ViewContext,
): string {
  const { id = '', label = '', hosts = [] } = snapshot ?? {};
  const which = `snapshot ${id}${label === '' ? '' : ` (${label})`} of ${name}`;
  if (unreachable === undefined) return `created ${which} on ${hosts.join(', ')}`;
  return [
    ...(hosts.length === 0 ? [] : [`deleted ${which} from ${hosts.join(', ')}`]),
    ...unreachable.map(({ host, reason }) =>
      style.warn(
        `${host} ${reason} and may still have the snapshot; run \`trellis storage snapshot ${name} --rm ${id}\` again later`,
      ),
    ),
  ].join('\n');
}

export function rollbackSummary({ name, host, snapshot, undo }: RollbackAnswer): string {
  return [
    `rolled back ${name} on ${host} to ${when(snapshot.at)}; its services start again, unless you have stopped them`,
    `undo this with \`trellis storage rollback ${name} --to ${undo}\``,
  ].join('\n');
}

export function verifySummary({ replicas, plan }: VerifyAnswer): string {
  return (plan ?? replicas.map(describeVerified)).join('\n') || 'no storage is replicated';
}

export function convertSummary(answer: ConvertAnswer): string {
  const { name, host, method, isChanged, aside, plan } = answer;
  if (plan !== undefined) return plan.join('\n');
  if (!isChanged) return `${name} is already replicated with ${method}`;
  const done = `converted ${name} to ${method} on ${host}; \`trellis storage ls\` shows when the other hosts have a replica again`;
  if (aside === undefined) return done;
  return `${done}\nthe previous files are kept as ${aside}; delete them with \`trellis storage discard ${name} ${aside} --host ${host}\``;
}

export function moveSummary({ name, host, from, to, aside, plan }: StorageMoveAnswer): string {
  const lines = plan ?? [
    `moved the files of ${name} on ${host} from ${from} to ${to}`,
    `to undo the move, run \`trellis storage move ${name} --to ${from} --host ${host}\``,
    `the previous files are kept; delete them with \`trellis storage discard ${name} ${aside} --host ${host}\``,
  ];
  return lines.join('\n');
}

export function copySummary({ name, host, from, to, kept }: StorageCopyAnswer): string {
  const done = `copied ${from} to ${to} in storage ${name} on ${host}`;
  if (kept === undefined) return done;
  const undo = `trellis storage copy ${[name, kept, to].map(shellQuote).join(' ')}`;
  return `${done}\nthe previous ${to} is kept in the storage as ${kept}; to bring it back, run \`${undo}\``;
}

function hasOnlyQuarantine({ state, hasFiles, asides }: StorageCopyRow): boolean {
  return state === 'absent' && hasFiles === null && asides.length > 0;
}

function replicaRow(row: StorageRow, copy: StorageCopyRow, style: Style): string[] {
  const label = copy.state === 'active' ? 'primary' : copy.state;
  return [
    copy.host,
    formatState(copy.isAlive ? label : 'dead', style),
    copy.epoch === 0 ? '' : String(copy.epoch),
    lagText(row, copy),
    copy.bytes === 0 ? '' : formatBytes(copy.bytes),
    copy.progress ?? copy.reason ?? verifiedText(copy) ?? filesText(row, copy),
  ];
}

function verifiedText({ verifiedAt }: StorageCopyRow): string | null {
  return verifiedAt === undefined ? null : `verified ${when(verifiedAt)}`;
}

function lagText({ driver }: StorageRow, { state: what, lagMs, isInSync }: StorageCopyRow): string {
  if (driver === 'local' || what === 'active' || what === 'unknown') return '';
  const lag = lagMs === null ? 'unknown' : `${(lagMs / 1_000).toFixed(1)} s`;
  return isInSync ? lag : `${lag}, not eligible for failover`;
}

/** Describes a host's files for storage with the `local` driver, where each host has its own directory. */
function filesText(
  { driver, shared, hosts }: StorageRow,
  { use, hasFiles }: StorageCopyRow,
): string {
  if (driver !== 'local') return '';
  if (shared) return 'shared directory on all hosts';
  if (use > 0 && use === Math.max(...hosts.map((host) => host.use ?? 0)))
    return 'has the current data';
  return hasFiles === true ? 'has other files at this path, which are not used' : '';
}
