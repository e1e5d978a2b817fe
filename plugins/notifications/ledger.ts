/** What a sender has delivered to a channel. Senders publish their ledgers and merge those of the others. */
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import {
  textOrEmpty,
  numberOrZero,
  flagOrFalse,
  listOf,
  recordOf,
  type Parsed,
  parseAs,
} from '../../crdt/shapes.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

const itemsMax = 400;

/** The last notification about one finding. Of two entries for a finding, the one with the later `sentMs` counts. */
const entryShape = z.object({
  id: textOrEmpty,
  sentMs: numberOrZero,
  isResolved: flagOrFalse,
  rank: numberOrZero,
  severity: z.enum(['warn', 'bad']).catch('warn'),
  subject: textOrEmpty,
  text: textOrEmpty,
  /** The main object of the finding, such as 'host h2'. */
  object: textOrEmpty,
  /** The first few services that were down. The entry is not resolved while one of them is. */
  down: z
    .array(textOrEmpty)
    .transform((all) => all.slice(0, itemsMax))
    .optional(),
  sinceMs: numberOrZero,
});
export type Entry = Parsed<typeof entryShape>;

/** Times are from wall clocks, and 0 means never. */
export const ledgerShape = z.object({
  entries: listOf(entryShape, itemsMax),
  /** The reported findings that this sender still sees. Views differ, and no sender may resolve these. */
  seen: listOf(z.string(), itemsMax),
  /** When this sender's latest notifications were sent, for the rate limit. */
  sentMs: listOf(z.number(), itemsMax),
  /** The last successful request, including tests and heartbeats. */
  deliveredMs: numberOrZero,
  failedMs: numberOrZero,
  error: textOrEmpty.transform((text) => text.slice(0, 300)),
});
export type Ledger = Parsed<typeof ledgerShape>;
export const emptyLedger = parseAs(ledgerShape, {})!;

const shape = z.object({ channels: recordOf(ledgerShape) });
export const notificationsTopic = defineFact('notifications', shape);
export type NotificationsFact = FactOf<typeof notificationsTopic>;

export function publishedLedgers(
  node: NodeApi,
  channel: string,
): readonly (Ledger & { readonly host: HostView })[] {
  return node.facts(notificationsTopic).flatMap(({ owner, value }) => {
    const ledger = value.channels[channel];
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
