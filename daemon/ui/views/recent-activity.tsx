/** The overview's list of recent events and configuration changes. */
import type { HistoryRow } from '../../operations/history/history-answers.ts';
import { keyOf } from '../activity/entry.ts';
import { recentActivity } from '../activity/recent.ts';
import { useAnswer } from '../data/answer.ts';
import { cluster, store } from '../data/store.ts';
import { Clock } from '../parts/age.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';
import { editColumns, EditRow } from '../parts/edits.tsx';
import { Problem } from '../parts/problem.tsx';
import { capitalizeMessage } from '../parts/sentence.ts';
import { at } from '../route.ts';

const shownMax = 7;

export function RecentActivity() {
  const asked = { values: true, max: shownMax };
  const newest = cluster()?.newestEdit ?? null;
  const { answer, problem } = useAnswer<readonly HistoryRow[]>('history/ls', asked, newest);
  const reported = recentActivity(store.events.all(), answer.value ?? [], shownMax);
  return (
    <section class="card" aria-labelledby="recent-activity">
      <div class="over-list">
        <h2 id="recent-activity">Recent activity</h2>
        <a href={at(['activity'])}>View all</a>
      </div>
      <Problem text={problem.value} />
      {reported.length === 0 ? (
        <p class="muted">No activity yet.</p>
      ) : (
        <DataTable label="Recent activity" columns={editColumns} class="edits">
          {reported.map(({ row, hosts }) =>
            row.edit === null ? (
              <Row
                key={keyOf(row)}
                cells={[<Clock of={row.at} />, hosts.join(', '), capitalizeMessage(row.text)]}
              />
            ) : (
              <EditRow key={keyOf(row)} row={row.edit} />
            ),
          )}
        </DataTable>
      )}
    </section>
  );
}
