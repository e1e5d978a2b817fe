/**
 * Tests deadman deadlines and gate repair while the configured profile is longer than the one that the lease was
 * granted with.
 */
import { expect, test } from 'vitest';
import type { LeaseDesired } from '../../../daemon/lease/guard-api.ts';
import type { DeadmanEntry } from '../../../daemon/guard/gates/deadman.ts';
import { Effects } from '../../../daemon/guard/effects.ts';
import type { EffectParts } from '../../../daemon/guard/effects.ts';
import { LeaseTable } from '../../../daemon/guard/lease-table.ts';
import { db, leaseOf } from './bench-world.ts';

function world(wanted: LeaseDesired['profile']) {
  const table = new LeaseTable();
  table.addAcquired(leaseOf({ profile: wanted }));
  const armed: (readonly DeadmanEntry[])[] = [];
  const acts: string[] = [];
  const effects = new Effects({
    table,
    gates: {
      dirOf: (gate: string) => `/gates/${gate}`,
      stands: () => 'closed',
      thaw: async () => void acts.push('thaw'),
      freeze: async () => void acts.push('freeze'),
    },
    deadman: { arm: (entries: readonly DeadmanEntry[]) => void armed.push(entries) },
    dirs: { ensure: () => undefined, write: () => undefined },
    log: { warn: () => undefined },
    traffic: () => null,
    keep: () => undefined,
  } as unknown as EffectParts);
  return { effects, armed, acts };
}

test('a guard uses the safety margins of the profile that the lease was granted with', async () => {
  const { effects, armed, acts } = world('fenced');
  effects.resumeOpen([{ name: db, untilMs: 11_000, profile: 'fast' }]);
  expect(armed.at(-1)).toEqual([{ gate: 'db', deadlineMs: 10_850 }]);
  const file = { kind: 'lease-file', name: db, epoch: 1, authorityUntilMs: 11_500 } as const;
  effects.run([{ ...file, profile: 'fast' }]);
  expect(armed.at(-1)).toEqual([{ gate: 'db', deadlineMs: 11_350 }]);
  await effects.repair(() => 11_100);
  expect(acts).toEqual(['thaw']);
  effects.run([{ ...file, profile: 'fenced' }]);
  expect(armed.at(-1)).toEqual([{ gate: 'db', deadlineMs: 10_000 }]);
  await effects.repair(() => 11_100);
  expect(acts).toEqual(['thaw']);
});

test('a restarted guard knows the deadline of a workload that was already running', () => {
  const { effects } = world('fast');
  expect(effects.openUntilMs(db)).toBe(Infinity);
  effects.resumeOpen([{ name: db, untilMs: 11_000, profile: 'fast' }]);
  expect(effects.openUntilMs(db)).toBe(11_000);
  effects.run([{ kind: 'lease-file', name: db, epoch: 1, authorityUntilMs: null }]);
  expect(effects.openUntilMs(db)).toBe(0);
});
