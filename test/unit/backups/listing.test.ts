/** Tests the limits of `backup ls`, which every viewer can run, and how restic's errors are classified. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { optionsOf } from '../../../plugins/backups/operations/forward.ts';
import { ListingQueue } from '../../../plugins/backups/operations/backups.ts';
import { problemIn } from '../../../plugins/backups/restic/errors.ts';
import { Restic } from '../../../plugins/backups/restic/restic.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

test('the listings of a repository run one at a time, and only a few may wait', async () => {
  const queue = new ListingQueue();
  const { promise, reject } = Promise.withResolvers<void>();
  const list = vi.fn<() => Promise<void>>(() => promise);
  const queued = Promise.allSettled(Array.from({ length: 8 }, () => queue.run('nas', list)));
  await expect(queue.run('nas', list)).rejects.toMatchObject({ code: 'BUSY' });
  expect(await queue.run('other', () => Promise.resolve(1))).toBe(1);
  expect(list).toHaveBeenCalledTimes(1);
  reject(new Error('unreachable'));
  await queued;
  expect(await queue.run('nas', () => Promise.resolve(1))).toBe(1);
});

test("a viewer's call does not install restic", async () => {
  const dir = mkdtempSync(`${tmpdir()}/trellis-no-restic-`);
  const { PATH } = process.env;
  onTestFinished(() => {
    process.env['PATH'] = PATH;
    rmSync(dir, { recursive: true });
  });
  writeFileSync(`${dir}/apt-get`, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  process.env['PATH'] = dir;
  const secrets = {
    credential: (name: string) => ({ name, version: '', text: 'password', isNeeded: true }),
  };
  const host = { hostId: 'h1', secrets, runDir: dir, stateDir: dir, clock: systemClock, timers };
  const restic = new Restic(host, { name: 'nas', url: '/srv/nas', passwordSecret: 'pw' });
  const viewer = { isViewer: true, progress: expect.unreachable } as unknown as OperationContext;
  await expect(restic.run(['snapshots'], optionsOf(viewer))).rejects.toMatchObject({
    details: { problem: 'program' },
  });
});

test.each([
  [
    'full',
    'Save(<data/1f>) returned error, retrying after 1s: Write: sftp: "Failure" (SSH_FX_FAILURE)',
  ],
  ['full', 'Save(<data/1f>) returned error, retrying after 1s: Write /my nas/1f: sftp: "Failure"'],
  ['program', 'Fatal: config cannot be loaded: unsupported repository version'],
  ['unmounted', 'Fatal: unable to open config file: Stat: stat /nas/config: no such file'],
  ['labels', 'ignoring error for /a: xattr.LRemove /srv/a security.selinux: permission denied'],
])('the problem is "%s" if restic prints %s', (problem, line) => {
  expect(problemIn(line)).toBe(problem);
});
