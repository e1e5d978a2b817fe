/** Tests how a guard handles the gates that it finds after a restart, and gates that were closed externally. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import { Clocks } from '../../../daemon/guard/clocks.ts';
import { Continuity } from '../../../daemon/guard/memory/continuity.ts';
import type { ContinuityParts } from '../../../daemon/guard/memory/continuity.ts';
import { Effects } from '../../../daemon/guard/effects.ts';
import type { EffectParts } from '../../../daemon/guard/effects.ts';
import { LeaseTable } from '../../../daemon/guard/lease-table.ts';
import { desiredOf, leaseOf } from '../../unit/lease/bench-world.ts';
import { cgroupRoots, quietLog, scratch, type Scratch } from './scratch-gates.ts';
import type { GuardCore } from '../../../daemon/lease/core.ts';

const desired = desiredOf();
const gate = `trellis-x-${desired.cluster8}-0-${desired.self.slice(0, 6)}`;
const name = 'service/prod/a';

describe.each(cgroupRoots())('a restarted guard on cgroup $version at $root', ({ root }) => {
  let world: Scratch;
  beforeEach(() => {
    world = scratch(root);
  });
  afterEach(() => world.remove());

  function partsOf(onLoss: LeaseDesired['onLoss']) {
    const table = new LeaseTable();
    table.addAcquired(leaseOf({ name, gate, onLoss }));
    const effects = new Effects({
      log: quietLog,
      table,
      gates: world.gates,
      deadman: { arm: () => undefined },
    } as unknown as EffectParts);
    return { table, effects };
  }

  test.each([
    ['keep', 'open'],
    ['stop', 'closed'],
  ] as const)(
    'finds a workload with an expired lease and onLoss %s, and leaves its gate %s',
    async (onLoss, stands) => {
      const { table, effects } = partsOf(onLoss);
      const log = quietLog;
      const parts = { clocks: new Clocks(), log, table, gates: world.gates };
      const lease = {
        name,
        gate: 'open',
        state: 'waiting',
        remainMs: null,
        profile: 'fast',
        onLoss,
      };
      const core = { status: () => ({ leases: [lease] }) } as unknown as GuardCore;
      await world.gates.thaw(gate);
      const continuity = new Continuity(parts as unknown as ContinuityParts);
      await continuity.resumeGates(core, desired, effects);
      expect(world.gates.stands(gate)).toBe(stands);
    },
  );

  test.each([
    ['in time', 0, 'open'],
    ['too late after a stall', 5_000, 'closed'],
  ] as const)(
    'reopens an externally closed gate unless the lease is about to expire: %s',
    async (_, lateMs, stands) => {
      const { effects } = partsOf('stop');
      effects.resumeOpen([{ name, untilMs: 2_000 }]);
      await world.gates.freeze(gate);
      const times = [0, lateMs];
      await effects.repair(() => times.shift() ?? lateMs);
      expect(world.gates.stands(gate)).toBe(stands);
    },
  );
});
