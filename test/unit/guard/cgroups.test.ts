/** Tests kernel differences in cgroup v1 and v2, using ordinary directories that imitate the kernel's. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CgroupV1 } from '../../../daemon/guard/gates/cgroup-v1.ts';
import { CgroupV2 } from '../../../daemon/guard/gates/cgroup-v2.ts';
import { testGate } from '../../../daemon/guard/gates/gate-test.ts';
import { Gates } from '../../../daemon/guard/gates/gates.ts';
import { quietLog } from '../../conformance/lease/scratch-gates.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-cgroup-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Starts a child process and returns its PID and exit result. It exits when the test process does. */
async function started(): Promise<{ readonly pid: number; readonly ended: Promise<unknown[]> }> {
  const child = spawn('/bin/cat', { stdio: ['pipe', 'ignore', 'ignore'] });
  await once(child, 'spawn');
  return { pid: child.pid ?? 0, ended: once(child, 'exit') };
}

test.each([
  ['without cgroup.kill, as before Linux 5.14', false],
  ['when cgroup.kill skips one', true],
])('cgroup v2 kills every process in the gate and its descendants %s', async (_, hasKill) => {
  const [first, second] = [await started(), await started()];
  mkdirSync(join(dir, 'container'));
  writeFileSync(join(dir, 'cgroup.procs'), `${first.pid}\n`);
  writeFileSync(join(dir, 'container', 'cgroup.procs'), `0\n${second.pid}\n`);
  if (hasKill) writeFileSync(join(dir, 'cgroup.kill'), '');
  new CgroupV2().kill(dir);
  expect(await Promise.all([first.ended, second.ended])).toEqual([
    [null, 'SIGKILL'],
    [null, 'SIGKILL'],
  ]);
  // The file must not be created if the kernel does not provide it.
  expect(existsSync(join(dir, 'cgroup.kill'))).toBe(hasKill);
  if (hasKill) expect(readFileSync(join(dir, 'cgroup.kill'), 'utf8')).toBe('1');
});

test('a cgroup v1 with processes listed only in `tasks` counts as populated, and they are killed', async () => {
  const left = await started();
  writeFileSync(join(dir, 'cgroup.procs'), '');
  writeFileSync(join(dir, 'tasks'), `${left.pid}\n`);
  const freezer = new CgroupV1();
  expect(freezer.isPopulated(dir)).toBe(true);
  freezer.kill(dir);
  expect(await left.ended).toEqual([null, 'SIGKILL']);
  writeFileSync(join(dir, 'tasks'), '');
  expect(freezer.isPopulated(dir)).toBe(false);
});

test('the self-test reports a kernel that has no cgroup freezer', async () => {
  const root = join(dir, 'root');
  mkdirSync(join(root, 'gate'), { recursive: true });
  const refusing = new CgroupV2();
  // The kernel does not allow creating files in a cgroup directory.
  refusing.thaw = () => {
    throw new Error('EACCES: permission denied');
  };
  const gates = new Gates(
    { version: 'v2', root, freezer: refusing, others: [] },
    { log: quietLog, driver: 'cgroupfs' },
  );
  const { fault } = await testGate(gates, 'gate', dir);
  expect(fault).toBe(
    'this kernel does not support cgroup.freeze, which cgroup v2 provides since Linux 5.2',
  );
});
