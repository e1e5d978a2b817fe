/** Tests what `trellis doctor` reports about the hardware watchdog. */
import { expect, test } from 'vitest';
import type { GuardTimer } from '../../../daemon/lease/guard-api.ts';
import { timerCheck } from '../../../daemon/operations/doctor/doctor-leases.ts';

const timer: GuardTimer = {
  path: '/dev/watchdog',
  fault: null,
  resetMs: 10_000,
  isStoppable: true,
};

test('doctor fails if another process has the watchdog, and warns if it cannot be disarmed', () => {
  expect(timerCheck(timer).result).toBe('ok');
  const held = timerCheck({ ...timer, fault: '/dev/watchdog is in use by another process' });
  expect(held).toMatchObject({ result: 'fail' });
  expect(held.detail).toContain('/dev/watchdog is in use by another process');
  const endless = timerCheck({ ...timer, isStoppable: false });
  expect(endless).toMatchObject({ result: 'warn' });
  expect(endless.detail).toContain('this host is reset 10 s after the guard exits');
});
