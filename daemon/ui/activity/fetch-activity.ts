/** Fetches the activity of all hosts from the API. */
import type { HistoryRow } from '../../operations/history/history-answers.ts';
import type { MomentAnswer } from '../../operations/overview/overview-answers.ts';
import { call } from '../data/api.ts';
import type { ActivityQuery, ActivityPage } from './entry.ts';

/** The maximum number of configuration changes whose values are fetched in one request. */
const changesWithValuesMax = 500;

export async function fetchActivity(
  asked: ActivityQuery,
  signal: AbortSignal,
): Promise<ActivityPage> {
  const moment = await call<MomentAnswer>('cluster/moment', asked, { signal });
  const edits = moment.rows.filter(({ what }) => what === 'edit').length;
  const valued = { values: true, before: moment.until, max: Math.min(edits, changesWithValuesMax) };
  const history =
    edits === 0 ? [] : await call<readonly HistoryRow[]>('history/ls', valued, { signal });
  const byHash = new Map(history.map((row) => [row.hash, row]));
  const rows = moment.rows.map((row) => ({ ...row, edit: byHash.get(row.hash ?? '') ?? null }));
  return { ...moment, rows: rows.toReversed() };
}
