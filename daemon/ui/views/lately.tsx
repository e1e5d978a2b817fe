/** The overview's list of recent events and configuration changes. */
import type { HistoryRow } from '../../operations/history/history-answers.ts';
import { keyOf } from '../activity/happening.ts';
import { latelyOf } from '../activity/lately.ts';
import { useAnswer } from '../data/answer.ts';
import { cluster, store } from '../data/store.ts';
import { Clock } from '../parts/age.tsx';
import { Edit } from '../parts/edits.tsx';
import { Problem } from '../parts/problem.tsx';
import { at } from '../route.ts';

const shownMax = 7;

export function Lately() {
  const asked = { values: true, max: shownMax };
  const newest = cluster()?.newestEdit ?? null;
  const { answer, problem } = useAnswer<readonly HistoryRow[]>('history/ls', asked, newest);
  const told = latelyOf(store.events.all(), answer.value ?? [], shownMax);
  return (
    <section class="card" aria-labelledby="lately">
      <h2 id="lately">Lately</h2>
      <Problem text={problem.value} />
      {told.length === 0 && <p class="muted">Nothing has happened yet.</p>}
      <ul class="edits">
        {told.map(({ row, hosts }) =>
          row.edit === null ? (
            <li key={keyOf(row)}>
              <Clock of={row.at} />
              <div>
                {row.text} <span class="muted">{hosts.join(', ')}</span>
              </div>
            </li>
          ) : (
            <Edit key={keyOf(row)} row={row.edit} />
          ),
        )}
      </ul>
      <a href={at(['activity'])}>All that happened</a>
    </section>
  );
}
