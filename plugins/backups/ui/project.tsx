/** The backup schedule of a project's data, and one timeline of its snapshots and backups. */
import { RepositoryForm, ScheduleForm, type ExportedStorage } from './forms.tsx';
import { backupCells, scheduleCells } from './page.tsx';
import type { Answer } from '../../../daemon/ui/data/api.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { usePolled, useAnswer } from '../../../daemon/ui/data/requests.ts';
import { isStorageOf } from '../../../daemon/ui/projects/summary.tsx';
import { AdminButton, OperatorButton, ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { PageOrCard, Table, withNote, Card } from '../../../daemon/ui/parts/page.tsx';
import { Problem, Warning, Warnings } from '../../../daemon/ui/parts/status.tsx';
import { Clock } from '../../../daemon/ui/parts/age.tsx';

type Storage = Answer<'storage/ls'>[number];

export default function ProjectBackups({ project }: ProjectProps) {
  const { data } = usePolled('storage/ls', {}, 10_000);
  return data
    ?.filter((row) => isStorageOf(project, row))
    .map((row) => <Backups key={row.id} project={project} row={row} />);
}

function Backups({ project, row }: ProjectProps & { readonly row: Storage }) {
  const { name } = row;
  const all = usePolled('repository/ls', {}, 5_000);
  const exported = useAnswer('desired/export', { format: 'json', source: project }, all.refresh);
  const storage = (exported.answer.value as { storage?: Record<string, ExportedStorage> } | null)
    ?.storage?.[name];
  const names = all.data?.map((one) => one.name) ?? [];
  const own = all.data?.flatMap((one) => one.storage.filter((task) => task.name === name));
  const form = (...repositories: string[]) => (
    <ScheduleForm project={project} name={name} storage={storage!} repositories={repositories} />
  );
  const button =
    names.length === 0 ? (
      <AdminButton label="Schedule backups…" opens={<RepositoryForm next={form} />} />
    ) : (
      <OperatorButton opens={form(...names)}>
        {own?.length ? 'Change schedule…' : 'Schedule backups…'}
      </OperatorButton>
    );
  return (
    <>
      <PageOrCard
        title={`Backups of ${name}`}
        project={project}
        of={all}
        buttons={storage && own && button}
      >
        <Problem text={exported.problem.value} />
        {own?.length === 0 && (
          <Warning>
            No backups are scheduled. Replicas and snapshots are lost with the cluster.
          </Warning>
        )}
        <Table label={`Backup schedule of ${name}`} rows={own}>
          {scheduleCells}
        </Table>
      </PageOrCard>
      {own && (
        <Timeline
          row={row}
          refresh={all.refresh}
          lastBackup={names.length === 0 ? null : `${names.join()} ${own[0]?.lastGoodAt}`}
        />
      )}
    </>
  );
}

interface TimelineProps {
  readonly row: Storage;
  readonly refresh: string;
  /** Reading a repository may cost money, so it is read again only when this changes. Null without repositories. */
  readonly lastBackup: string | null;
}

function Timeline({ row: { name, method }, refresh, lastBackup }: TimelineProps) {
  const hasSnapshots = method === 'snapshots';
  const local = useAnswer('storage/snapshots', hasSnapshots ? { name } : null, refresh);
  const remote = useAnswer('backup/ls', lastBackup === null ? null : { storage: name }, lastBackup);
  const { snapshots = [], unreachable = [] } = local.answer.value ?? {};
  const { backups = [], unreadable = [] } = remote.answer.value ?? {};
  const rows = [
    ...snapshots
      .filter(({ reason }) => reason !== 'latest')
      .map(({ id, at, label, reason, hosts }) => ({
        id,
        at,
        Type: withNote('Snapshot', label || reason),
        'Stored on': hosts.join(', '),
        Actions: <ActionButton of={rollBack(name, id)}>Restore…</ActionButton>,
      })),
    ...backups.map((one) => ({
      id: one.id,
      at: one.data?.at ?? one.at,
      Type: withNote(
        'Backup',
        `${one.id}, from ${one.isOwn ? one.env : 'another cluster or environment'}`,
      ),
      'Stored on': one.repository,
      Actions: backupCells(one).Actions,
    })),
  ].toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  const isLoading = [
    ...(hasSnapshots ? [local] : []),
    ...(lastBackup === null ? [] : [remote]),
  ].some(({ answer, problem }) => answer.value === null && problem.value === null);
  const take: Action = {
    title: `Take a snapshot of ${name}`,
    call: 'storage/snapshot',
    params: { name },
    word: 'Take snapshot',
    done: `Took a snapshot of ${name}`,
  };
  return (
    <Card
      title={`Restore points of ${name}`}
      class="about"
      beside={hasSnapshots && <ActionButton of={take}>Take snapshot…</ActionButton>}
    >
      <Problem text={local.problem.value ?? remote.problem.value} />
      <Warnings
        texts={unreachable.map(
          ({ host, reason }) => `${host} ${reason}, so its snapshots are not listed.`,
        )}
      />
      <Warnings
        texts={unreadable.map(({ repository, reason }) => `Cannot read ${repository}: ${reason}`)}
        hasCode
      />
      {isLoading && <p class="muted">Loading…</p>}
      <Table
        label="Restore points"
        rows={rows}
        by="id"
        max={200}
        empty={isLoading ? '' : 'No snapshots or backups found.'}
      >
        {({ id: _id, at, ...cells }) => ({ Time: <Clock of={at} />, ...cells })}
      </Table>
    </Card>
  );
}

function rollBack(name: string, to: string): Action {
  return {
    title: `Restore ${name} from snapshot ${to}`,
    call: 'storage/rollback',
    params: { name, to },
    word: 'Restore',
    done: `Restored ${name}. To undo this, restore its newest before-rollback snapshot`,
  };
}
