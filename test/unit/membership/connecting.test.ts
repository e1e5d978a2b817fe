import { expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { Membership } from '../../../daemon/membership/membership.ts';
import { toBody } from '../../../daemon/membership/messages.ts';
import { SimRandom } from '../../sim/sim-random.ts';

/** Returns when a node first suspects a member that it knows from gossip, and that never answers. */
function suspectedAtMs(hosts: number, { wasConnected = false } = {}): number {
  const ids = Array.from({ length: hosts }, (_, i) => i.toString(16).padStart(64, '0') as NodeId);
  const [self, helper, joiner] = ids as [NodeId, NodeId, NodeId];
  const membership = new Membership({
    self,
    config: defaultConfig,
    random: new SimRandom('1'),
    log: silentLog,
    send: () => undefined,
    onChange: () => undefined,
  });
  membership.setRoster(ids, 0);
  const rumor = { node: joiner, status: 'alive', incarnation: 1, from: null } as const;
  membership.onFrame(helper, toBody({ k: 'gossip', r: [rumor] }), 0);
  if (wasConnected)
    for (const isConnected of [true, false]) membership.onConnection(joiner, isConnected, 0);
  expect(membership.statusOf(joiner)).toBe('alive');
  let nowMs = 0;
  while (membership.statusOf(joiner) === 'alive' && nowMs < 120_000) membership.tick((nowMs += 50));
  return nowMs;
}

test('a new member of a large cluster gets a limited time to connect', () => {
  expect(suspectedAtMs(100)).toBeGreaterThan(19_000);
  expect(suspectedAtMs(100)).toBeLessThan(40_000);
});

test('a member is suspected at once if it was connected, or if the cluster is small', () => {
  expect(suspectedAtMs(100, { wasConnected: true })).toBeLessThan(2_000);
  expect(suspectedAtMs(17)).toBeLessThan(2_000);
});
