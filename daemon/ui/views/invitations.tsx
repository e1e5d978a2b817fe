/** Lists the active invitations, with a button to revoke each one. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { InviteRow } from '../../operations/cluster/invite-answers.ts';
import { ApiError, call } from '../data/api.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../data/duration.ts';
import { Problem } from '../parts/problem.tsx';
import { RightButton } from '../parts/right-button.tsx';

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
      <h2 id="invitations">Open invitations</h2>
      <Problem text={problem.value} />
      <ul class="choices">
        {open.map((row) => (
          <li key={row.id}>
            <span>
              <b>{row.id.slice(0, 8)}</b> {wordsOf(row)}, works for{' '}
              {duration(Date.parse(row.expiresAt) - nowMs.value)} more
            </span>
            <RightButton
              aria-label={`Withdraw ${row.id.slice(0, 8)}`}
              onClick={() => void act(() => call('invite/revoke', { id: row.id }))}
            >
              Withdraw
            </RightButton>
          </li>
        ))}
      </ul>
    </section>
  );
}

function wordsOf({ roles, uses, used, madeBy }: InviteRow): string {
  const role = roles.length === 0 ? 'without a role' : `with role ${roles.join(', ')}`;
  const hosts = uses === 1 ? 'one host' : `${uses} hosts`;
  const came = used === 0 ? '' : `, ${used} came`;
  return `for ${hosts} ${role}${came}${madeBy === null ? '' : `, by ${madeBy}`}`;
}
