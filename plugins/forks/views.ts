/** The text output of the commands for forks. */
import { formatDuration } from '../../crdt/durations.ts';
import { recordTable } from '../../daemon/commands/layout.ts';
import type { ViewContext } from '../../daemon/commands/terminal.ts';
import { forkReport } from '../../daemon/commands/views/desired.ts';
import type { ForkAnswer, ForkRow, ForkSettingsRow, VerificationRow } from './answers.ts';
import { utcSecond } from '../../daemon/base/timestamps.ts';

export function forkText({ fork, plan = [] }: ForkAnswer, { params }: ViewContext): string {
  if (params['dryRun'] === true) return [...plan, 'dry run: nothing was changed'].join('\n');
  return fork === null ? plan.join('\n') : forkReport(fork);
}

export function forkTable(rows: readonly ForkRow[], { style }: ViewContext): string {
  if (rows.length === 0) return 'no forks; start one with `trellis project fork PROJECT`';
  const records = rows.map((row) => ({
    FORK: row.name,
    PROJECT: row.project,
    USE: row.branch === null ? row.purpose : `branch ${row.branch}`,
    STATE: row.state,
    HOST: row.host,
    DATA: row.data || '-',
    EXPIRES: row.expiresAt === null ? '-' : utcSecond(Date.parse(row.expiresAt)),
    SERVICES: [...row.services, ...row.urls].join(' ') || '-',
  }));
  const reasons = rows.flatMap(({ name, reason }) =>
    reason === null ? [] : style.warn(`${name}: ${reason}`),
  );
  return [recordTable(records, style), ...reasons].join('\n');
}

export function rehearseText({ project, rehearses, allowsOutgoing }: ForkSettingsRow): string {
  const when = rehearses ? 'are rehearsed first' : 'are rehearsed only with --rehearse';
  return `deployments of ${project} ${when}; its forks ${allowsOutgoing ? 'can' : 'cannot'} reach the internet`;
}

export function verificationText({
  project,
  everyMs,
  verifiedAt,
  backup,
  error,
}: VerificationRow): string {
  const last =
    verifiedAt === null
      ? `no backup of ${project} has been verified`
      : `${project} last started on ${error === null ? `backup ${backup}` : 'a backup'} at ${utcSecond(Date.parse(verifiedAt))}`;
  const next =
    everyMs === null
      ? `backups are not verified regularly; for that, run \`trellis backup verify ${project} --every 7d\``
      : `the latest backup is verified every ${formatDuration(everyMs)}`;
  return [last, ...(error === null ? [] : [`the last attempt failed: ${error}`]), next].join('; ');
}

export function previewsText({ project, previews }: ForkSettingsRow): string {
  if (previews === null) return `${project} has no previews`;
  const { branches, withData, source, sites } = previews;
  return [
    `each branch that matches ${branches.join(' or ')} gets a preview; see \`trellis project forks ${project}\``,
    withData
      ? `warning: anyone who can push such a branch can read the data and secrets of ${project}`
      : `previews start with empty data; set their variables with \`trellis project set-variables ${source} NAME=VALUE\``,
    sites.length > 0
      ? `they are served under ${sites.join(' and ')}`
      : `to give each a subdomain, run \`trellis site add '*.preview.example.com' --service ${project}-SERVICE --forks\``,
  ].join('\n');
}
