/** Tests the files that identify this host's boot. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLog } from '../../../daemon/base/logger.ts';
import { OwnBoot } from '../../../plugins/reboots/own-boot.ts';

function host(): { start: (bootId: string) => OwnBoot; keyPath: string } {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-boot-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const options = { stateDir: dir, runDir: dir, nodeId: 'ab'.repeat(32), log: silentLog };
  return {
    start: (bootId) => new OwnBoot({ ...options, bootId }),
    keyPath: join(dir, 'secrets', 'abababab.boot-key'),
  };
}

test('the boot key is private and survives a daemon restart, but not a reboot', () => {
  const { start, keyPath } = host();
  const { claim } = start('a');
  expect(statSync(keyPath).mode & 0o777).toBe(0o600);
  expect(start('a').claim).toEqual(claim);
  const next = start('b').claim;
  expect([next.number, next.key === claim.key]).toEqual([claim.number + 1, false]);
});

test('a reboot is clean only if the daemon was stopped and has not run since', () => {
  const { start } = host();
  start('a').markStopped();
  start('b').markStopped();
  expect(start('b').claim.isClean).toBe(true);
  expect(start('c').claim.isClean).toBe(false);
});

test('a deleted boot key is replaced, even while the daemon runs', () => {
  const { start, keyPath } = host();
  const own = start('a');
  const { claim } = own;
  own.refresh();
  expect(own.claim).toEqual(claim);
  rmSync(keyPath);
  own.refresh();
  expect(own.claim).toEqual({ ...claim, key: expect.not.stringMatching(claim.key) });
});
