/** Tests the warnings about swap and hibernation, on copies of the kernel's files. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { volatileMemoryCheck } from '../../../plugins/secrets/hooks.ts';

const swaps = (device: string) => ({
  'proc/swaps': `Filename\tType\tSize\tUsed\tPriority\n${device}\tpartition\t1024\t0\t-2\n`,
});
const limit = (cgroup: string, max: string) => ({
  'proc/self/cgroup': '0::/system.slice/trellis.service\n',
  [`sys/fs/cgroup/${cgroup}/memory.swap.max`]: `${max}\n`,
});
const [own, disk] = ['system.slice/trellis.service', swaps('/dev/sda2')];
const hibernation = { 'sys/power/state': 'freeze mem disk\n' };

test.each([
  ['no swap', hibernation, 'ok', /no swap/],
  ['swap in memory', { ...swaps('/dev/zram0'), ...hibernation }, 'ok', /no swap/],
  ['a protected daemon', { ...disk, ...limit(own, '0') }, 'ok', /never swapped/],
  ['a protected slice', { ...disk, ...limit('system.slice', '0') }, 'ok', /never swapped/],
  ['an unprotected daemon', { ...disk, ...limit(own, 'max') }, 'warn', /^the daemon.*\/dev\/sda2$/],
  ['hibernation', { ...disk, ...limit(own, '0'), ...hibernation }, 'warn', /hibernate.*to disk$/],
])('checks a host with %s', (_, files: Record<string, string>, result, detail) => {
  const root = mkdtempSync(join(tmpdir(), 'trellis-doctor-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  expect(volatileMemoryCheck(root)).toMatchObject({
    result,
    detail: expect.stringMatching(detail),
  });
});
