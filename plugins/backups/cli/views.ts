/** Formats the output of the `repository` and `backup` commands. */
import { count, listed } from '../../../crdt/listed.ts';
import { recordTable } from '../../../daemon/commands/layout.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import { versionText } from '../data-version.ts';
import type {
  BackupList,
  BackupResult,
  InitResult,
  RepositoryRow,
  TaskStatus,
} from '../answers.ts';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import { editView } from '../../../daemon/commands/views/edits.ts';
import type { ViewContext } from '../../../daemon/commands/terminal.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';

const time = (at: string | null): string => (at === null ? '-' : utcSecond(Date.parse(at)));

function paragraphs(...parts: readonly string[]): string {
  return parts.flatMap((part) => part.trimEnd() || []).join('\n\n');
}

export function repositoryTable(rows: readonly RepositoryRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no repositories; add one with `trellis repository add`';
  const state = (of: TaskStatus): string =>
    ['failed', 'overdue'].includes(of.state) ? style.bad(of.state) : of.state;
  const repositories = rows.map(({ name, url, hasCluster, check, id, hosts }) => ({
    NAME: name,
    ID: id?.slice(0, 8) ?? '-',
    LOCATION: hosts?.length ? `${url} on ${listed(hosts)}` : url,
    'CLUSTER BACKUP': hasCluster ? 'yes' : 'no',
    CHECK: state(check),
    'LAST GOOD CHECK': time(check.lastGoodAt),
  }));
  const storage = rows.flatMap(({ name, storage: own }) =>
    own.map((one) => ({
      STORAGE: one.name,
      REPOSITORY: name,
      SCHEDULE: one.schedule,
      READS: one.isLive ? style.warn('live files') : 'snapshot',
      STATUS: one.isPaused === true ? style.bad('paused') : state(one),
      'LAST GOOD BACKUP': time(one.lastGoodAt),
      NEXT: time(one.nextAt),
    })),
  );
  const errors = rows
    .flatMap((row) => [{ ...row.check, name: row.name }, ...row.storage])
    .flatMap(({ name, error }) => (error === null ? [] : style.bad(`${name}: ${error}`)));
  return paragraphs(
    recordTable(repositories, style),
    recordTable(storage, style),
    errors.join('\n'),
  );
}

export function initText({ isNew, host, warnings }: InitResult, { style }: ViewContext): string {
  const text = isNew
    ? `created the repository from ${host}; keep a copy of its password outside the cluster, because backups cannot be restored without it`
    : `opened the existing repository from ${host}`;
  return [text, ...warnings.map((one) => style.warn(`warning: ${one}`))].join('\n');
}

export function addedText(data: EditAnswer & { repository?: InitResult }, context: ViewContext) {
  const first = data.repository === undefined ? [] : [initText(data.repository, context)];
  return [...first, editView(data, context)].join('\n');
}

export function backupText(made: BackupResult, { style }: ViewContext): string {
  const source = made.source === 'live' ? 'the live directory' : `a ${made.source}`;
  return [
    `backed up ${made.storage} to ${made.repository} as ${made.id}, from ${source} on ${made.host}`,
    `${count(made.files, 'file')}, ${formatBytes(made.bytes)}, ${formatBytes(made.addedBytes)} new; removed ${count(made.expired, 'old backup')}`,
    ...(made.data === undefined ? [] : [`it has the writes up to ${time(made.data.at)}`]),
    ...made.warnings.map((one) => style.warn(`warning: ${one}`)),
  ].join('\n');
}

export function backupTable(
  { backups, unreadable, verifications = [] }: BackupList,
  { style }: ViewContext,
): string {
  const rows = backups.map(({ id, storage, at, repository, isOwn, cluster, env, data }) => ({
    ID: id,
    STORAGE: storage ?? '(cluster)',
    TIME: time(at),
    'DATA AS OF': time(data?.at ?? null),
    VERSION: versionText(data),
    REPOSITORY: repository,
    'MADE BY': isOwn ? 'this cluster' : `cluster ${cluster.slice(0, 8)}, environment ${env}`,
  }));
  const errors = unreadable.map(({ reason }) => style.bad(reason)).join('\n');
  const verified = verifications.flatMap(({ project, verifiedAt, error }) => [
    `${project}: ${verifiedAt === null ? 'no backup has been verified yet' : `last verified at ${time(verifiedAt)}`}`,
    ...(error === null ? [] : [style.bad(`${project}: the last verification failed: ${error}`)]),
  ]);
  return paragraphs(recordTable(rows, style), verified.join('\n'), errors) || 'no backups';
}
