/** The changes that await a second operator's approval, with the buttons that approve or withdraw them. */
import { listed } from '../../../crdt/listed.ts';
import type { PendingApproval as Pending } from '../../operations/edit-answers.ts';
import { formatUndoChange } from '../../operations/history/format-change.ts';
import { ActionButton, OperatorButton } from '../parts/buttons.tsx';
import { session } from '../data/session.ts';
import { Clock } from '../parts/age.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import type { Action } from '../actions/action.ts';

const columns = ['Change', 'Operator', 'Time'];

interface Props {
  readonly pending: Pending;
  readonly isBusy: boolean;
  readonly onApprove: () => void;
}

export function PendingApproval({ pending, isBusy, onApprove }: Props) {
  const { id, signedBy, approvers, changes, more } = pending;
  const operator = session.value?.operator ?? '';
  const hasSigned = signedBy.includes(operator) && !approvers.includes(operator);
  const withdraw: Action = {
    title: 'Withdraw all pending changes',
    call: 'plan/withdraw',
    params: { id },
    word: 'Withdraw',
    done: 'Withdrew the pending changes',
  };
  return (
    <>
      <DataTable label="Changes that await approval" columns={columns}>
        {changes.map((change) => (
          <Row
            key={`${change.object} ${change.field}`}
            cells={[formatUndoChange(change), change.operator, <Clock of={change.at} />]}
          />
        ))}
      </DataTable>
      {more > 0 && <p class="muted">{more} more changes</p>}
      <p>
        {signedBy.length === 0
          ? 'Two operators must each approve this plan.'
          : `Signed by ${listed(signedBy)}. A second operator must approve this plan.`}
      </p>
      <div class="buttons">
        <ActionButton of={withdraw} />
        <OperatorButton class="main" disabled={isBusy || hasSigned} onClick={onApprove}>
          Approve
        </OperatorButton>
      </div>
    </>
  );
}
