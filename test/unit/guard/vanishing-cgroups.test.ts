/** Cgroups that an engine removes between two looks. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cgroupsOf } from '../../../daemon/guard/gates/freezer.ts';

test('one that is gone hides no other, and a missing gate is still an error', () => {
  const gate = fs.mkdtempSync(join(tmpdir(), 'trellis-gate-'));
  for (const one of ['gone', 'alive/inner']) fs.mkdirSync(join(gate, one), { recursive: true });
  const listed = fs.readdirSync(gate, { withFileTypes: true });
  fs.rmdirSync(join(gate, 'gone'));
  const spy = vi.spyOn(fs, 'readdirSync').mockReturnValueOnce(listed as never);
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
    fs.rmSync(gate, { recursive: true });
  });
  const below = ['', 'alive', 'gone', 'alive/inner'].map((one) => join(gate, one));
  expect(cgroupsOf(gate).toSorted()).toEqual(below.toSorted());
  expect(() => cgroupsOf(join(gate, 'none'))).toThrow('ENOENT');
});
