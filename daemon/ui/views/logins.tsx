/** Lists the logins on all hosts, and revokes them. */
import { Card, Table } from '../parts/page.tsx';
import { useEditableList } from '../data/requests.ts';
import { callApi } from '../data/api.ts';
import { Problem } from '../parts/status.tsx';
import type { LoginRow } from '../../answers/operator.ts';
import { session } from '../data/session.ts';
import { missingPermission } from '../data/permissions.ts';
import { duration } from '../parts/format.ts';
import { nowMs } from '../data/clock.ts';
import { Button } from '../parts/buttons.tsx';

export function Logins() {
  const { list, problem, change } = useEditableList(() => callApi('operator/logins', {}));
  const { logins = [], unheard = [] } = list ?? {};
  const sorted = logins.toSorted((a, b) => Number(isThisPage(b)) - Number(isThisPage(a)));
  return (
    <Card id="logins" title="Active sessions">
      <p class="muted">Revoking a session also closes its shells and log streams.</p>
      <Problem text={problem} />
      {list === null && problem === null && <p class="muted">Loading…</p>}
      <Table label="Sessions" rows={sorted} by={['id', 'host']}>
        {(login) =>
          loginCells(login, (id) => change(() => callApi('operator/logout', { login: id })))
        }
      </Table>
      {unheard.map(({ host, reason }) => (
        <p key={host} class="muted">
          {host} {reason}, so its sessions may not be listed.
        </p>
      ))}
    </Card>
  );
}

function isThisPage({ id }: Pick<LoginRow, 'id'>): boolean {
  return session.value?.session.startsWith(id) === true;
}

function loginCells({ id, operator, host, until, isHeard }: LoginRow, onEnd: (id: string) => void) {
  const isThis = isThisPage({ id });
  const isOwn = operator === session.value?.operator;
  const notAllowed = isOwn ? undefined : missingPermission('admin');
  const not = isThis ? 'Use Log out to end this session' : notAllowed;
  const left = duration(Date.parse(until) - nowMs.value);
  return {
    Operator: <b>{operator}</b>,
    Host: host,
    'Expires in': left,
    Details: isThis ? 'This session' : !isHeard && 'Last known state; the host is unreachable',
    Actions: (
      <Button not={not} onClick={() => onEnd(id)}>
        Revoke
      </Button>
    ),
  };
}
