/** The Backups view: the state of each repository and of the cluster's own backup, and the backups to restore. */
import { useSignal } from '@preact/signals';
import type { BackupRow, RepositoryRow, TaskStatus } from '../answers.ts';
import { versionText } from '../data-version.ts';
import { RepositoryForm } from './forms.tsx';
import {
  ActionButton,
  AdminAction,
  Button,
  AdminButton,
} from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import type { Operation } from '../../../daemon/ui/data/api.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { Age, Clock } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Problem, Reason } from '../../../daemon/ui/parts/status.tsx';
import { Card, Empty, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

const pollIntervalMs = 5_000;
const shownMax = 200;
const liveNote = '. Reads live files without a snapshot, so a database may be inconsistent';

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
  const all = usePolled('repository/ls', {}, pollIntervalMs);
  const cluster = useAnswer('backup/copies', {}, all.refresh);
  const { isDaily = true, targets = [] } = cluster.answer.value ?? {};
  const backUp = run('Back up the cluster', 'backup/cluster', {}, 'Finished the cluster backup');
  return (
    <>
      <PageHead title="Backups" of={all}>
        <AdminButton label="Add repository…" opens={<RepositoryForm />} />
      </PageHead>
      {all.data?.length === 0 && (
        <Empty title="No repositories yet">
          Add a repository, and then schedule backups on the page of each project.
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
        <Table label="Copies of the cluster backup" rows={targets} by="target">
          {(one) => ({ Name: one.target, ...statusCells(one, '') })}
        </Table>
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

function startOver(name: string, url: string): Action {
  return {
    title: `Start over with repository ${name}`,
    call: 'repository/init',
    params: { name, replace: true },
    about: [
      `Backups will go to the repository that is at ${url} now, or to a new one. Backups in the previous repository are no longer used.`,
      'If a disk is only unmounted, mount it instead.',
    ],
    hasNoPlan: true,
    typed: name,
    word: 'Start over',
    done: `Repository ${name} is ready for backups`,
  };
}

function statusCells(
  status: Omit<TaskStatus, 'state'> & { readonly state: keyof typeof badges },
  schedule: string,
) {
  return {
    Status: <Badge {...badges[status.state]} />,
    'Last success': status.lastGoodAt === null ? 'Never' : <Age of={status.lastGoodAt} />,
    Details: status.error === null ? schedule : <Reason text={status.error} />,
  };
}

export function scheduleCells(one: RepositoryRow['storage'][number]) {
  const { name, isPaused, schedule, isLive } = one;
  const backUp = run(`Back up ${name}`, 'backup/run', { storage: name }, `Backed up ${name}`);
  return {
    Name: name,
    ...statusCells(
      isPaused ? { ...one, state: 'paused' } : one,
      `Schedule: ${schedule}${isLive ? liveNote : ''}`,
    ),
    Actions: (
      <ActionButton of={isPaused ? resume(name) : backUp}>
        {isPaused ? 'Resume…' : 'Back up now…'}
      </ActionButton>
    ),
  };
}

function Repository({
  row: { name, url, id, hosts, isMissing, check, storage },
}: {
  readonly row: RepositoryRow;
}) {
  // Reading a repository takes seconds and may cost money, so it happens only on request.
  const isListed = useSignal(false);
  const checkNow = run(`Check ${name}`, 'backup/check', { name }, `${name} has no errors`);
  const place = `${url}${hosts?.length ? ` on ${hosts.join(', ')}` : ''}${id ? `, ID ${id.slice(0, 8)}` : ''}`;
  const rows = storage.map(scheduleCells);
  rows.push({
    Name: 'Repository check',
    ...statusCells(check, 'Weekly'),
    Actions: <ActionButton of={checkNow}>Check now…</ActionButton>,
  });
  return (
    <Card id={`repository-${name}`} title={name} beside={<span class="muted">{place}</span>}>
      <Table label={`Status of ${name}`} rows={rows} by="Name">
        {(cells) => cells}
      </Table>
      <div class="buttons">
        <Button onClick={() => (isListed.value = !isListed.value)}>
          {isListed.value ? 'Hide backups' : 'Show backups'}
        </Button>
        {isMissing && <AdminAction label="Start over…" {...startOver(name, url)} />}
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
      <Table label={`Backups in ${name}`} rows={backups.slice(0, shownMax)} by="id">
        {backupCells}
      </Table>
      {backups.length > shownMax && (
        <p class="muted">
          List older backups with <code>trellis backup ls</code>.
        </p>
      )}
    </>
  );
}

export function backupCells(backup: BackupRow) {
  const { id, storage, at, repository, isOwn, cluster, data } = backup;
  const restore = (name: string): Action => ({
    title: `Restore ${storage} from backup ${id}`,
    call: 'backup/restore',
    params: { name, from: id, repository },
    word: 'Restore',
    done: `Restored ${storage}. Its previous data is kept`,
  });
  return {
    Storage: storage ?? 'Configuration and secrets',
    Time: <Clock of={at} />,
    'Data as of': data === undefined ? '-' : <Clock of={data.at} />,
    Version: versionText(data),
    ID: <code>{id}</code>,
    'Made by': isOwn ? 'This cluster' : `Cluster ${cluster.slice(0, 8)}`,
    Actions: storage !== null && <ActionButton of={restore(storage)}>Restore…</ActionButton>,
  };
}
