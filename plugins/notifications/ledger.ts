/** What a sender has delivered to a channel. Senders publish their ledgers and merge those of the others. */
import { fieldsOf, numberOr, textOr } from '../../crdt/facts/fact-fields.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { HostView } from '../../crdt/model.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const notificationsTopic = 'notifications';

/** The last notification about one finding. Of two entries for a finding, the one with the later `sentMs` counts. */
export interface Entry {
  readonly id: string;
  readonly sentMs: number;
  readonly isResolved: boolean;
  readonly rank: number;
  readonly severity: 'warn' | 'bad';
  readonly subject: string;
  readonly text: string;
  /** The main object of the finding, such as 'host h2'. */
  readonly object: string;
  /** The first few services that were down. The entry is not resolved while one of them is. */
  readonly down?: readonly string[];
  readonly sinceMs: number;
}

/** Times are from wall clocks, and 0 means never. */
export interface Ledger {
  readonly entries: readonly Entry[];
  /** The reported findings that this sender still sees. Views differ, and no sender may resolve these. */
  readonly seen: readonly string[];
  /** When this sender's latest notifications were sent, for the rate limit. */
  readonly sentMs: readonly number[];
  /** The last successful request, including tests and heartbeats. */
  readonly deliveredMs: number;
  readonly failedMs: number;
  readonly error: string;
}

function items(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value.slice(0, 400) : [];
}

function readEntry(value: unknown): Entry {
  const fields = fieldsOf(value);
  return {
    id: textOr(fields['id']),
    sentMs: numberOr(fields['sentMs']),
    isResolved: fields['isResolved'] === true,
    rank: numberOr(fields['rank']),
    severity: fields['severity'] === 'bad' ? 'bad' : 'warn',
    subject: textOr(fields['subject']),
    text: textOr(fields['text']),
    object: textOr(fields['object']),
    ...('down' in fields && { down: items(fields['down']).map((one) => textOr(one)) }),
    sinceMs: numberOr(fields['sinceMs']),
  };
}

function readLedger(value: unknown): Ledger {
  const fields = fieldsOf(value);
  return {
    entries: items(fields['entries']).map(readEntry),
    seen: items(fields['seen']).map((one) => textOr(one)),
    sentMs: items(fields['sentMs']).map((one) => numberOr(one)),
    deliveredMs: numberOr(fields['deliveredMs']),
    failedMs: numberOr(fields['failedMs']),
    error: textOr(fields['error']).slice(0, 300),
  };
}

export const emptyLedger = readLedger({});

/** Reads a host's ledgers, by channel ID. */
export const ledgersIn = memoized((fact: object): ReadonlyMap<string, Ledger> => {
  const all = Object.entries(fieldsOf(fieldsOf(fact)['channels']));
  return new Map(all.map(([id, value]) => [id, readLedger(value)]));
});

export function publishedLedgers(
  node: NodeApi,
  channel: string,
): readonly (Ledger & { readonly host: HostView })[] {
  return node.facts(notificationsTopic).flatMap(({ owner, value }) => {
    const ledger = ledgersIn(fieldsOf(value)).get(channel);
    const host = ledger && node.hosts().find((one) => one.node === owner);
    return ledger === undefined || host === undefined || host.liveness === 'left'
      ? []
      : { ...ledger, host };
  });
}

/**
 * Returns the latest entry for each finding. Resolved entries are kept while an older ledger would reopen them, and
 * the newest of them for longer, in case such a ledger belongs to a host that is offline.
 */
export function mergeEntries(all: readonly Entry[], resolvedMax: number): readonly Entry[] {
  const byAge = all.toSorted(
    (a, b) =>
      b.sentMs - a.sentMs ||
      Number(a.isResolved) - Number(b.isResolved) ||
      a.id.localeCompare(b.id),
  );
  let resolved = 0;
  return [...Map.groupBy(byAge, ({ id }) => id).values()]
    .filter(
      (versions) => versions.some(({ isResolved }) => !isResolved) || ++resolved <= resolvedMax,
    )
    .map(([latest]) => latest!);
}
