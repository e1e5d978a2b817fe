import { expect, test } from 'vitest';
import type { Finding } from '../../../daemon/answers/finding.ts';
import { ChannelQueue, type Item } from '../../../plugins/notifications/queue.ts';

test('each failover that loses writes is reported once', () => {
  const queue = new ChannelQueue();
  const entries: Item[] = [];
  const finding = {
    id: 'lost-writes:shop',
    kind: 'lost-writes',
    rank: 0,
    objects: [],
    acknowledged: null,
  };
  const reasonsFor = (failoverMs: number) => {
    const { items } = queue.look({
      channel: { severity: 'warn', afterMs: 0 },
      findings: [{ ...finding, since: new Date(failoverMs).toISOString() } as unknown as Finding],
      entries,
      muted: new Set(),
      seenByOthers: new Set(),
      sentByOthersMs: 0,
      openMax: 10,
      delayMs: 0,
      nowMs: failoverMs,
      wallMs: failoverMs,
    });
    queue.delivered(items);
    entries.push(...items);
    return items.map(({ reason }) => reason);
  };
  expect([1_000, 1_000, 9_000, 9_000].map(reasonsFor)).toEqual([['new'], [], ['worse'], []]);
});
