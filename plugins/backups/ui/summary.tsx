/** Tells in a project's summary whether its data is backed up. */
import { scheduleCells } from './page.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { usePolled, useAnswer } from '../../../daemon/ui/data/requests.ts';
import { isStorageOf } from '../../../daemon/ui/projects/summary.tsx';
import { at } from '../../../daemon/ui/route.ts';
import { ButtonLink } from '../../../daemon/ui/parts/links.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';
import { Warning } from '../../../daemon/ui/parts/status.tsx';
import { ago } from '../../../daemon/ui/parts/age.tsx';

export default function BackupSummary({ project }: ProjectProps) {
  const all = usePolled('repository/ls', {}, 10_000);
  const storage = useAnswer('storage/ls', {}).answer.value ?? [];
  const names = storage.filter((row) => isStorageOf(project, row)).map(({ name }) => name);
  const rows = all.data?.flatMap((one) => one.storage.filter(({ name }) => names.includes(name)));
  const settings = usePolled('project/fork-settings', {}, 10_000);
  const verified = settings.data?.find((one) => one.project === project)?.verification;
  if (names.length === 0) return null;
  const link = <ButtonLink href={at(['projects', project, 'data'])}>Manage backups</ButtonLink>;
  return (
    <PageOrCard title="Backups" project={project} of={all} buttons={link}>
      <Table label="Backup schedules" rows={rows}>
        {scheduleCells}
      </Table>
      {verified && verified.error === null && (
        <p class="muted">
          {ago('The project last started on a backup', verified.verifiedAt) ??
            'No backup has been verified yet'}
          .
        </p>
      )}
      {rows && rows.length < names.length && (
        <Warning>
          {rows.length > 0 ? 'Some' : 'The'} data has no backup schedule. Each environment needs its
          own.
        </Warning>
      )}
    </PageOrCard>
  );
}
