import { expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import { RoundTrips } from '../../../daemon/membership/round-trips.ts';

test('reports the shortest of the last five round trips, and ignores answers to other pings', () => {
  const [trips, peer] = [new RoundTrips(), 'peer' as NodeId];
  const reported = [30, 400, 120, 130, 140, 150].map((tookMs, q) => {
    trips.sent(peer, q, 1_000);
    trips.answered(peer, q - 1, 1_001);
    trips.answered(peer, q, 1_000 + tookMs);
    return trips.of(peer);
  });
  expect(reported).toEqual([null, null, null, null, 30, 120]);
});
