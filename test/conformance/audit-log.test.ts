import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../daemon/base/clock.ts';
import { AuditLog } from '../../daemon/member/audit/audit-log.ts';
import { silentLog } from '../../daemon/base/logger.ts';

test('the audit log stays intact when its disk fills up in the middle of a line', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-audit-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', dir]);
  const log = new AuditLog({ dir, host: 'h1', clock: systemClock, log: silentLog, onHead() {} });
  onTestFinished(() => {
    log.close();
    execFileSync('umount', ['--lazy', dir]);
    rmSync(dir, { recursive: true });
  });
  const entry = {
    group: 'g',
    via: 'socket',
    operator: 'ada',
    session: null,
    params: {},
    outcome: 'ok',
  } as const;
  for (let n = 0; n < 50; n++) log.append({ ...entry, command: 'before' });
  execFileSync('mount', ['-o', 'remount,size=1m', dir]);
  log.append({ ...entry, command: 'after' });

  expect(log.head.seq).toBeLessThan(50);
  expect(log.newest(1)).toMatchObject([{ command: 'after' }]);
  expect(await log.fault([log.head])).toBeNull();
});
