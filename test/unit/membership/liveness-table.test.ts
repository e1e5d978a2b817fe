import { expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import {
  LivenessTable,
  type LivenessTableOptions,
} from '../../../daemon/membership/liveness-table.ts';

const [self, well, back] = ['self', 'well', 'back'] as NodeId[] as [NodeId, NodeId, NodeId];

function afterTwoReports(): LivenessTable {
  const beliefs = new LivenessTable({
    self,
    incarnation: 0,
    config: defaultConfig,
    random: { next: () => 0.5 },
    log: { info: () => {} },
    probe: () => {},
    onChange: () => {},
  } as unknown as LivenessTableOptions);
  for (const id of [well, back]) {
    beliefs.add(id);
    beliefs.onAlive(beliefs.get(id)!, 0);
  }
  for (const nowMs of [1_000, 1_004])
    beliefs.onRumor({ node: well, status: 'dead', incarnation: 0, from: back }, back, nowMs);
  return beliefs;
}

test('a member stays alive if it refutes a repeated death report from a returning host', () => {
  const beliefs = afterTwoReports();
  expect(beliefs.get(well)?.status).toBe('suspect');
  beliefs.onRumor({ node: well, status: 'alive', incarnation: 1, from: null }, well, 1_400);
  beliefs.expireSuspects(60_000);
  expect(beliefs.get(well)?.status).toBe('alive');
});

test('a repeated death report that is not refuted takes effect after the minimum timeout', () => {
  const beliefs = afterTwoReports();
  beliefs.expireSuspects(1_000 + defaultConfig.suspicionTimeoutMsMin);
  expect(beliefs.get(well)?.status).toBe('dead');
});
