/** Lists the snapshots of one storage, with buttons to take, restore and delete them. */
import type { SnapshotRow } from '../operations/storage-answers.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Clock } from '../../../daemon/ui/parts/age.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import { Table } from '../../../daemon/ui/parts/page.tsx';

/** Shows the snapshots of a storage, and reloads them whenever the `refresh` key changes. */
export function Snapshots({ name, refresh }: { readonly name: string; readonly refresh: string }) {
  const { answer, problem } = useAnswer('storage/snapshots', { name }, refresh);
  const { snapshots = [], unreachable = [] } = answer.value ?? {};
  const take: Action = {
    title: `Take a snapshot of ${name}`,
    call: 'storage/snapshot',
    params: { name },
    word: 'Take snapshot',
    done: `Took a snapshot of ${name}`,
  };
  return (
    <>
      <div class="over-list">
        <h3>Snapshots</h3>
        <div class="buttons">
          <ActionButton of={take}>Take snapshot…</ActionButton>
        </div>
      </div>
      <Problem text={problem.value} />
      <Table label={`Snapshots of ${name}`} class="snapshots" rows={snapshots.toReversed()} by="id">
        {(snapshot) => snapshotCells(name, snapshot)}
      </Table>
      {unreachable.map(({ host, reason }) => (
        <p key={host} class="muted">
          {host} {reason}, so its snapshots are not listed.
        </p>
      ))}
    </>
  );
}

function snapshotCells(name: string, snapshot: SnapshotRow) {
  const { id, label, at, reason, hosts } = snapshot;
  const called = label === '' ? id : label;
  const rollBack: Action = {
    title: `Roll back ${name} to ${called}`,
    call: 'storage/rollback',
    params: { name, to: id },
    word: 'Roll back',
    done: `Rolled back ${name}. To undo this, roll back to its newest before-rollback snapshot`,
  };
  const remove: Action = {
    title: `Delete snapshot ${called} of ${name}`,
    call: 'storage/snapshot',
    params: { name, rm: id },
    word: 'Delete snapshot',
    done: `Deleted snapshot ${called} from the hosts that are online`,
  };
  return {
    Time: (
      <span title={id}>
        <Clock of={at} />
      </span>
    ),
    Label: label,
    Type: reason,
    Hosts: hosts.join(', '),
    // The snapshot of type 'latest' gets no buttons, because it mirrors the current data and is replaced as the
    // data changes.
    Actions: reason !== 'latest' && (
      <div class="buttons">
        <ActionButton of={rollBack}>Roll back…</ActionButton>
        <ActionButton of={remove}>Delete…</ActionButton>
      </div>
    ),
  };
}
