import { describe, expect, test } from 'vitest';
import { Abstention } from '../../../daemon/exclusive/abstention.ts';
import type { YieldTerms } from '../../../daemon/exclusive/api.ts';
import type { HostLeaseFact, LeaseFact } from '../../../daemon/exclusive/facts.ts';
import type { GuardDesired } from '../../../daemon/lease/guard-api.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

const name = 'storage/prod/a';
const lease = { name, candidates: ['h1', 'h2'], mayAcquire: true };
const desired = { self: 'h1', leases: [lease] } as unknown as GuardDesired;
const holding = { held: [{ name, epoch: 2, state: 'active' }] };

/** Returns a function that tells whether h1 may acquire the lease after h2 has reported something, or been offline, for 5 s. */
function yielded(changes: Partial<YieldTerms> = {}) {
  const clock = new ManualClock();
  const terms = { forMs: 600_000, leases: [], isHostStopping: false, isShutdown: false };
  const abstention = new Abstention({ ...terms, ...changes }, clock, null);
  return async (h2: Partial<LeaseFact> | null) => {
    const fact = { gateFault: null, held: [], unfit: [], ...h2 };
    const online = (h2 === null ? [] : [{ host: 'h2', fact }]) as HostLeaseFact[];
    expect(abstention.restrict(desired, online).leases[0]?.mayAcquire).toBe(false);
    await clock.advance(5_000);
    return abstention.restrict(desired, online).leases[0]?.mayAcquire;
  };
}

describe('a host that has yielded', () => {
  test('leaves a lease to a host that holds it or can take it', async () => {
    expect(await yielded()({ ...holding, yieldsUntilWallMs: 1 })).toBe(false);
    expect(await yielded()({})).toBe(false);
  });

  test.each([
    ['is offline', null],
    ['has yielded too', { yieldsUntilWallMs: 1 }],
    ['is not eligible', { unfit: [{ name, why: '' }] }],
  ])('takes over if the only other candidate %s', async (_, h2) => {
    expect(await yielded()(h2)).toBe(true);
  });

  test('takes nothing over during a real shutdown', async () => {
    expect(await yielded({ isHostStopping: true })(null)).toBe(false);
  });

  test('restarts a service that it stopped only after another host has run it', async () => {
    const mayAcquire = yielded({ leases: [name] });
    expect(await mayAcquire(null)).toBe(false);
    expect(await mayAcquire(holding)).toBe(false);
    expect(await mayAcquire(null)).toBe(true);
  });
});
