/** The Backups view: the state of each repository and of the cluster's own backup, and the backups to restore. */
import { useSignal } from '@preact/signals';
import { ActionButton, Button, notice, type Action } from '../../../daemon/sdk/ui-actions.ts';
import { useAnswer, usePolled, type Operation, type Params } from '../../../daemon/sdk/ui-data.ts';
import {
  Age,
  Badge,
  Card,
  Clock,
  DataTable,
  Empty,
  ListTable,
  PageHead,
  Problem,
  Reason,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import type { BackupRow, RepositoryRow, TaskStatus } from '../answers.ts';
import { versionText } from '../data-version.ts';

const pollIntervalMs = 5_000;
const shownMax = 200;
const liveNote = '. Reads live files without a snapshot, so a database may be inconsistent';
const columns = ['Name', 'Status', 'Last success', 'Details', 'Actions'];
const backupColumns = ['Storage', 'Time', 'Data as of', 'Version', 'ID', 'Made by', 'Actions'];

const badges = {
  ok: { tone: 'ok', label: 'OK' },
  new: { tone: 'idle', label: 'Not run yet' },
  pending: { tone: 'idle', label: 'Not run yet' },
  running: { tone: 'busy', label: 'Running' },
  paused: { tone: 'bad', label: 'Paused' },
  overdue: { tone: 'bad', label: 'Overdue' },
  failed: { tone: 'bad', label: 'Failed' },
} as const;

export default function Backups() {
  const because = notice.value?.text ?? '';
  const all = usePolled('repository/ls', {}, pollIntervalMs, because);
  const cluster = useAnswer('backup/copies', {}, all.refresh);
  const { isDaily = true, targets = [] } = cluster.answer.value ?? {};
  const backUp = run('Back up the cluster', 'backup/cluster', {}, 'Finished the cluster backup');
  return (
    <>
      <PageHead title="Backups" of={all} />
      {all.data?.length === 0 && (
        <Empty title="No repositories yet">
          To back up storage, add a repository with <code>trellis repository add</code>.
        </Empty>
      )}
      {all.data?.map((row) => (
        <Repository key={row.name} row={row} />
      ))}
      <Card
        id="cluster-backup"
        title="Configuration and secrets"
        beside={<ActionButton of={backUp}>Back up now…</ActionButton>}
      >
        <Problem text={cluster.problem.value} />
        {!isDaily && (
          <p class="muted">
            Daily backups are off. Turn them on with <code>trellis env set backup.daily on</code>.
          </p>
        )}
        {targets.length > 0 && (
          <ListTable
            label="Copies of the cluster backup"
            columns={columns.slice(0, -1)}
            rows={targets}
            by="target"
          >
            {(one) => [one.target, ...statusCells(one, '')]}
          </ListTable>
        )}
      </Card>
    </>
  );
}

function run<Name extends Operation>(
  title: string,
  call: Name,
  params: Params<Name>,
  done: string,
) {
  const about = ['Services keep running. Closing this browser tab cancels the work.'];
  return { title, call, params, about, hasNoPlan: true, word: 'Start', done } as const;
}

function resume(storage: string): Action {
  return {
    title: `Resume the backups of ${storage}`,
    call: 'backup/resume',
    params: { storage },
    word: 'Resume',
    done: `Resumed the backups of ${storage}`,
  };
}

function statusCells(
  status: Omit<TaskStatus, 'state'> & { readonly state: keyof typeof badges },
  schedule: string,
) {
  return [
    <Badge {...badges[status.state]} />,
    status.lastGoodAt === null ? 'Never' : <Age of={status.lastGoodAt} />,
    status.error === null ? schedule : <Reason text={status.error} />,
  ];
}

function Repository({ row: { name, url, check, storage } }: { readonly row: RepositoryRow }) {
  // Reading a repository takes seconds and may cost money, so it happens only on request.
  const isListed = useSignal(false);
  const checkNow = run(`Check ${name}`, 'backup/check', { name }, `${name} has no errors`);
  const backUp = (one: string) =>
    run(`Back up ${one}`, 'backup/run', { storage: one }, `Backed up ${one}`);
  return (
    <Card id={`repository-${name}`} title={name} beside={<span class="muted">{url}</span>}>
      <DataTable label={`Status of ${name}`} columns={columns}>
        {storage.map((one) => (
          <Row
            key={one.name}
            cells={[
              one.name,
              ...statusCells(
                one.isPaused ? { ...one, state: 'paused' } : one,
                `Schedule: ${one.schedule}${one.isLive ? liveNote : ''}`,
              ),
              one.isPaused ? (
                <ActionButton of={resume(one.name)}>Resume…</ActionButton>
              ) : (
                <ActionButton of={backUp(one.name)}>Back up now…</ActionButton>
              ),
            ]}
          />
        ))}
        <Row
          cells={[
            'Repository check',
            ...statusCells(check, 'Weekly'),
            <ActionButton of={checkNow}>Check now…</ActionButton>,
          ]}
        />
      </DataTable>
      <div class="buttons">
        <Button onClick={() => (isListed.value = !isListed.value)}>
          {isListed.value ? 'Hide backups' : 'Show backups'}
        </Button>
      </div>
      {isListed.value && <List name={name} refresh={storage.map((s) => s.lastGoodAt).join()} />}
    </Card>
  );
}

function List({ name, refresh }: { readonly name: string; readonly refresh: string }) {
  const { answer, problem } = useAnswer('backup/ls', { repository: name }, refresh);
  const backups = answer.value?.backups;
  if (problem.value !== null) return <Problem text={problem.value} />;
  if (!backups?.length) return <p class="muted">{backups ? 'No backups yet.' : 'Loading…'}</p>;
  return (
    <>
      <ListTable
        label={`Backups in ${name}`}
        columns={backupColumns}
        rows={backups.slice(0, shownMax)}
        by="id"
      >
        {backupCells}
      </ListTable>
      {backups.length > shownMax && (
        <p class="muted">
          List older backups with <code>trellis backup ls</code>.
        </p>
      )}
    </>
  );
}

function backupCells(backup: BackupRow) {
  const { id, storage, at, repository, isOwn, cluster, data } = backup;
  const restore = (name: string): Action => ({
    title: `Restore ${storage} from backup ${id}`,
    call: 'backup/restore',
    params: { name, from: id, repository },
    word: 'Restore',
    done: `Restored ${storage}. Its previous data is on the Storage page`,
  });
  return [
    storage ?? 'Configuration and secrets',
    <Clock of={at} />,
    data === undefined ? '-' : <Clock of={data.at} />,
    versionText(data),
    <code>{id}</code>,
    isOwn ? 'This cluster' : `Cluster ${cluster.slice(0, 8)}`,
    storage !== null && <ActionButton of={restore(storage)}>Restore…</ActionButton>,
  ];
}
