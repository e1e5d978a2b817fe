/** The buttons that confirm a deployment and that roll back. */
import type { DeploymentRow } from '../../answers/deployment.ts';
import type { Action } from '../actions/action.ts';
import { ActionButton } from '../parts/buttons.tsx';
import { sentence } from '../parts/format.ts';
import { titleOf } from './deployment-parts.tsx';

export const rehearseOption = 'Rehearse on a copy of the data first, and stop if that fails';

function confirm(row: DeploymentRow): Action<'project/confirm-deployment'> {
  const { project, number, dataChanges } = row;
  return {
    title: `Confirm deployment ${number} of ${project}`,
    call: 'project/confirm-deployment',
    params: { project, number, noWait: true },
    warnings: dataChanges.map(sentence),
    about: [
      'This describes the data when the deployment was held.',
      'To carry data over here, first choose Stop all under Actions, and Copy directory under Data and backups. Start the project after the deployment.',
    ],
    options: { rehearse: rehearseOption },
    word: 'Confirm and deploy',
    done: `Confirmed deployment ${number} of ${project}`,
  };
}

/** Returns to the version that `undone` replaced. */
function rollBack(
  undone: DeploymentRow,
  rows: readonly DeploymentRow[],
): Action<'project/rollback'> {
  const { project, number, snapshot } = undone;
  const target = rows.find((one) => one.number < number && one.state === 'deployed');
  const time = new Date(undone.at).toLocaleString();
  return {
    title: `Roll back ${project}`,
    call: 'project/rollback',
    params: { project, before: number },
    about: [
      `Undoes deployment ${number}${undone.isCurrent ? '' : ' and all later ones'}.`,
      ...(target
        ? [`The last successful one before it was #${target.number}: ${titleOf(target)}`]
        : []),
      ...(snapshot === null
        ? ['The data stays as it is, because no snapshot from that time is kept.']
        : []),
    ],
    options: {
      ...(snapshot !== null && {
        withData: `Also restore the data of ${time}. What was written since then is kept only as a snapshot`,
      }),
      keepSecrets: 'Keep stored secrets, such as a password that was changed since then',
    },
    word: 'Roll back',
    done: `Rolling back ${project}`,
  };
}

interface ActionsProps {
  readonly row: DeploymentRow;
  /** All of the project's deployments, newest first. */
  readonly rows: readonly DeploymentRow[];
}

export function DeploymentButtons({ row, rows }: ActionsProps) {
  if (row.state === 'held')
    return (
      <ActionButton class="main" of={confirm(row)}>
        Review and confirm…
      </ActionButton>
    );
  if (row.state === 'rolled-back' && row.snapshot !== null && row === rows[0]) {
    const action = rollBack(row, rows);
    return (
      <ActionButton of={{ ...action, params: { ...action.params, withData: true } }}>
        Restore the data…
      </ActionButton>
    );
  }
  if (row.isCurrent)
    return row.isReversible && <ActionButton of={rollBack(row, rows)}>Roll back…</ActionButton>;
  const next = rows.findLast((one) => one.number > row.number && one.isReversible);
  return (
    row.state === 'deployed' &&
    next && <ActionButton of={rollBack(next, rows)}>Roll back to this…</ActionButton>
  );
}
