/** Tells in a project's summary whether its data is backed up. */
import { scheduleCells } from './page.tsx';
import {
  type ProjectProps,
  usePolled,
  useAnswer,
  isStorageOf,
  at,
} from '../../../daemon/sdk/ui-data.ts';
import { ButtonLink, PageOrCard, Table, Warning } from '../../../daemon/sdk/ui-parts.ts';

export default function BackupSummary({ project }: ProjectProps) {
  const all = usePolled('repository/ls', {}, 10_000);
  const storage = useAnswer('storage/ls', {}).answer.value ?? [];
  const names = storage.filter((row) => isStorageOf(project, row)).map(({ name }) => name);
  const rows = all.data?.flatMap((one) => one.storage.filter(({ name }) => names.includes(name)));
  if (names.length === 0) return null;
  const link = <ButtonLink href={at(['projects', project, 'data'])}>Manage backups</ButtonLink>;
  return (
    <PageOrCard title="Backups" project={project} of={all} buttons={link}>
      <Table label="Backup schedules" rows={rows}>
        {scheduleCells}
      </Table>
      {rows && rows.length < names.length && (
        <Warning>
          {rows.length > 0 ? 'Some' : 'The'} data has no backup schedule. Each environment needs its
          own.
        </Warning>
      )}
    </PageOrCard>
  );
}
