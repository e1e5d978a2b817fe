/** Chooses the backup to restore. No side effects. */
import { ClusterError } from '../../../daemon/errors.ts';
import type { BackupList, BackupRow } from '../answers.ts';

/** `from` is an ID or `latest`, which prefers this cluster's own backups and never guesses among other clusters. */
export function chooseBackup(list: BackupList, name: string, from: string): BackupRow {
  const backups = list.backups.filter(({ storage }) => storage === name);
  const named = backups.find(({ id }) => from.startsWith(id));
  if (named !== undefined) return named;
  const [unreadable] = list.unreadable;
  // That repository may have the named backup, or a newer one.
  if (unreadable !== undefined)
    throw new ClusterError('CONFLICT', {
      reason: `cannot list the backups in ${unreadable.repository}: ${unreadable.reason}`,
      todo: 'fix that, or name another repository with --repository',
    });
  const [newest] = backups;
  if (from !== 'latest' || newest === undefined)
    throw new ClusterError('NOT_FOUND', {
      kind: 'backup',
      name: from === 'latest' ? `of ${name}` : `${from} of ${name}`,
      list: 'trellis backup ls',
    });
  const own = backups.find(({ isOwn }) => isOwn);
  if (own !== undefined) return own;
  const sources = Map.groupBy(backups, ({ cluster, env }) => `${cluster.slice(0, 8)}/${env}`);
  if (sources.size === 1) return newest;
  const choices = [...sources].map(
    ([source, [row = newest]]) => `--from ${row.id} (${formatTime(row)}, cluster ${source})`,
  );
  throw new ClusterError('AMBIGUOUS', { name: `latest of ${name}`, kind: 'backup', choices });
}

export function formatTime({ at }: BackupRow): string {
  return `${at.slice(0, 19).replace('T', ' ')} UTC`;
}
