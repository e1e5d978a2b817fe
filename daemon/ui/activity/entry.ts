/**
 * Types for activity entries. An entry is a host event, a process exit, or a configuration change with its old and new
 * values.
 */
import type { HistoryRow } from '../../answers/history.ts';
import type { MomentAnswer, MomentRow } from '../../answers/overview.ts';
import type { Params } from '../client/api.ts';

export interface ActivityEntry extends MomentRow {
  /** The configuration change and its values. Null for other kinds of entries, or if the values are not available. */
  readonly edit: HistoryRow | null;
}

export interface ActivityPage extends Omit<MomentAnswer, 'rows'> {
  /** The entries, newest first. */
  readonly rows: readonly ActivityEntry[];
}

export type ActivityQuery = Params<'cluster/moment'> & { readonly at: string };

export function keyOf({ what, at, host, hash, text }: MomentRow): string {
  return hash ?? `${what} ${at} ${host} ${text}`;
}
