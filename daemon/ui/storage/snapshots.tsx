/** Lists the snapshots of one storage, with buttons to take, restore and delete them. */
import type { SnapshotRow, SnapshotsAnswer } from '../../operations/storage/storage-answers.ts';
import { useAnswer } from '../data/answer.ts';
import { consider } from '../deeds/deed.ts';
import { Clock } from '../parts/age.tsx';
import { Problem } from '../parts/problem.tsx';
import { RightButton } from '../parts/right-button.tsx';

/** The list is loaded again whenever `refresh` changes. */
export function Snapshots({ name, refresh }: { readonly name: string; readonly refresh: string }) {
  const { answer, problem } = useAnswer<SnapshotsAnswer>('storage/snapshots', { name }, refresh);
  const { snapshots = [], unreachable = [] } = answer.value ?? {};
  const take = (): void =>
    consider({
      title: `Take a snapshot of ${name}`,
      call: 'storage/snapshot',
      params: { name },
      word: 'Take snapshot',
      done: `Took a snapshot of ${name}`,
    });
  return (
    <>
      <div class="over-list">
        <h3>Snapshots</h3>
        <div class="buttons">
          <RightButton onClick={take}>Take snapshot…</RightButton>
        </div>
      </div>
      <Problem text={problem.value} />
      {snapshots.length > 0 && (
        <table class="snapshots">
          <thead>
            <tr>
              <th>Time</th>
              <th>Label</th>
              <th>Kept as</th>
              <th>Hosts</th>
              <th>
                <span class="unseen">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {snapshots.toReversed().map((snapshot) => (
              <Row key={snapshot.id} name={name} snapshot={snapshot} />
            ))}
          </tbody>
        </table>
      )}
      {unreachable.map(({ host, reason }) => (
        <p key={host} class="muted">
          {host} {reason}, so its snapshots are not listed.
        </p>
      ))}
    </>
  );
}

function Row({ name, snapshot }: { readonly name: string; readonly snapshot: SnapshotRow }) {
  const { id, label, at, reason, hosts } = snapshot;
  const called = label === '' ? id : label;
  const rollBack = (): void =>
    consider({
      title: `Roll back ${name} to ${called}`,
      call: 'storage/rollback',
      params: { name, to: id },
      word: 'Roll back',
      done: `Rolled back ${name}. To undo this, roll back to its newest before-rollback snapshot`,
    });
  const remove = (): void =>
    consider({
      title: `Delete snapshot ${called} of ${name}`,
      call: 'storage/snapshot',
      params: { name, rm: id },
      word: 'Delete snapshot',
      done: `Deleted snapshot ${called} from the hosts that are online`,
    });
  return (
    <tr>
      <td title={id}>
        <Clock of={at} />
      </td>
      <td>{label}</td>
      <td>{reason}</td>
      <td>{hosts.join(', ')}</td>
      <td>
        {/* The latest snapshot is the current data, and is replaced with every write. */}
        {reason !== 'latest' && (
          <div class="buttons">
            <RightButton onClick={rollBack}>Roll back…</RightButton>
            <RightButton onClick={remove}>Delete…</RightButton>
          </div>
        )}
      </td>
    </tr>
  );
}
