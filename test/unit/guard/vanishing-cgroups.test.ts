/** Tests cgroups that the container engine removes while they are being listed. */
import { mkdirSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupsOf, directoriesIn } from '../../../daemon/guard/gates/freezer.ts';

test('a removed cgroup does not hide the others, and a missing gate is still an error', () => {
  const gate = mkdtempSync(join(tmpdir(), 'trellis-gate-'));
  onTestFinished(() => rmSync(gate, { recursive: true }));
  for (const one of ['gone', 'alive/inner']) mkdirSync(join(gate, one), { recursive: true });
  const listThenRemove = (dir: string): string[] => {
    const listed = directoriesIn(dir);
    if (dir === gate) rmdirSync(join(gate, 'gone'));
    return listed;
  };
  const below = ['', 'alive', 'gone', 'alive/inner'].map((one) => join(gate, one));
  expect(cgroupsOf(gate, listThenRemove).toSorted()).toEqual(below.toSorted());
  expect(() => cgroupsOf(join(gate, 'none'))).toThrow('ENOENT');
});
