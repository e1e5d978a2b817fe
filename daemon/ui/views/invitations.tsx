/** Lists the active invitations, with a button to revoke each one. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { InviteRow } from '../../operations/cluster/invite-answers.ts';
import { ApiError, call } from '../data/api.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../data/duration.ts';
import { DataTable, Row } from '../parts/data-table.tsx';
import { Problem } from '../parts/problem.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';

const columns = ['ID', 'Roles', 'Uses', 'Expires in', 'Created by', 'Actions'];

/** `newest` is the ID of the most recently created invitation. The list reloads when it changes. */
export function Invitations({ newest }: { readonly newest: string | null }) {
  const rows = useSignal<readonly InviteRow[]>([]);
  const problem = useSignal<string | null>(null);
  const act = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      await work();
      rows.value = await call<readonly InviteRow[]>('invite/ls');
      problem.value = null;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    }
  };
  useEffect(() => void act(() => Promise.resolve()), [newest]);
  const open = rows.value.filter(
    ({ state, expiresAt }) => state === 'open' && Date.parse(expiresAt) > nowMs.value,
  );
  if (open.length === 0 && problem.value === null) return null;
  return (
    <section class="card form" aria-labelledby="invitations">
      <h2 id="invitations">Active invitations</h2>
      <Problem text={problem.value} />
      <DataTable label="Invitations" columns={columns}>
        {open.map((row) => (
          <Row
            key={row.id}
            cells={[
              <code>{row.id.slice(0, 8)}</code>,
              row.roles.join(', ') || 'None',
              `${row.used} of ${row.uses}`,
              duration(Date.parse(row.expiresAt) - nowMs.value),
              row.madeBy,
              <OperatorButton
                aria-label={`Revoke ${row.id.slice(0, 8)}`}
                onClick={() => void act(() => call('invite/revoke', { id: row.id }))}
              >
                Revoke
              </OperatorButton>,
            ]}
          />
        ))}
      </DataTable>
    </section>
  );
}
