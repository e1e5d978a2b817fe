import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { DamagedFiles } from '../../../daemon/member/problems/damaged-files.ts';
import { defineState, StateFile, type StateDefinition } from '../../../daemon/system/state.ts';

const empty = { a: 0, b: 0 };

function setUp(ifDamaged: StateDefinition<unknown>['ifDamaged']) {
  const stateDir = mkdtempSync(join(tmpdir(), 'state-'));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const shape = z.object({ a: z.number(), b: z.number() });
  const definition = defineState({ name: 'state.json', shape, empty, ifDamaged });
  const open = (damaged = new DamagedFiles()) =>
    new StateFile(definition, { stateDir, reportDamage: damaged.report });
  return { path: join(stateDir, definition.name), open };
}

test('concurrent changes are all saved', async () => {
  const { open } = setUp({ refuse: 'restore it' });
  const file = open();
  await Promise.all([file.save({ a: 1 }), file.save({ b: 2 })]);
  expect(open().now).toEqual({ a: 1, b: 2 });
});

describe.each([
  ['empty', (path: string) => writeFileSync(path, '')],
  ['truncated', (path: string) => writeFileSync(path, '{"a":1,')],
  ['corrupted', (path: string) => writeFileSync(path, '{"a":1,"c":2}')],
  ['unreadable', (path: string) => mkdirSync(path)],
])('a file that is %s', (_, damage) => {
  test('is recomputed', () => {
    const { path, open } = setUp('recompute');
    damage(path);
    expect(open().now).toEqual(empty);
  });

  test('is reported, also after a restart, until its copy is deleted', async () => {
    const { path, open } = setUp({ report: 'the counts start again' });
    damage(path);
    await open().save({ a: 1 });
    const damaged = new DamagedFiles();
    expect(open(damaged).now).toEqual({ a: 1, b: 0 });
    expect(damaged.faults()).toMatchObject([{ subject: `${path}.damaged` }]);
    rmSync(`${path}.damaged`, { recursive: true });
    expect(damaged.faults()).toEqual([]);
  });

  test('is refused and not overwritten, until it is repaired', async () => {
    const { path, open } = setUp({ refuse: 'restore it' });
    damage(path);
    const file = open();
    await expect(file.replace({ a: 1, b: 1 })).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
    expect(() => open().now).toThrow('restore it');
    expect(existsSync(path)).toBe(true);
    rmSync(path, { recursive: true });
    writeFileSync(path, '{"a":3,"b":4}');
    expect(file.now).toEqual({ a: 3, b: 4 });
  });
});
