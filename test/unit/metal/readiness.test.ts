import { expect, test } from 'vitest';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { Readiness } from '../../../plugins/metal/systems/readiness.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

test('a new system counts as worse only if it fails a self-test check that did not fail before', async () => {
  const results: Record<string, string> = { clock: 'fail', engine: 'ok' };
  const guard = { pid: process.pid, silentMs: 0, hasQuorum: true, gateFault: null };
  const node = {
    self: {},
    members: () => [],
    envView: () => ({}),
    fact: () => ({ value: { isReady: true } }),
  };
  const readiness = new Readiness({
    member: { node },
    leases: { link: { status: () => guard, look: async () => undefined } },
    timers: new Timers(systemClock),
    faults: () => [],
    isSynced: () => true,
    selfTest: async () => ({
      checks: Object.entries(results).map(([name, result]) => ({ name, result, detail: 'broken' })),
    }),
  } as unknown as HostContext);
  const before = await readiness.baseline();
  expect(await readiness.regression(before, true)).toBeNull();
  results['engine'] = 'fail';
  expect(await readiness.regression(before, false)).toBeNull();
  expect(await readiness.regression(before, true)).toBe('engine: broken');
});
