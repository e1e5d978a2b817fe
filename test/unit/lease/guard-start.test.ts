/** Tests that every launcher starts the guard with the same settings. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { guardMallocSettings, guardNodeFlags } from '../../../daemon/lease/guard-start.ts';

const root = path.join(import.meta.dirname, '../../..');
const textOf = (file: string): string => readFileSync(path.join(root, 'bootstrap', file), 'utf8');

test('this Node.js version supports every flag that guards are started with', () => {
  const out = execFileSync(process.execPath, [...guardNodeFlags, '-p', '6 * 7']);
  expect(out.toString()).toBe('42\n');
});

test('a bundle and a clone start guards with the same flags', () => {
  const bundle = textOf('release/trellis.sh');
  const start = bundle.slice(bundle.indexOf('guard)'), bundle.indexOf('guard.mjs'));
  expect(start.match(/--[\w-]+(=\d+)?/g)).toEqual([...guardNodeFlags]);
  const clone = textOf('trellis.mjs');
  const [first, ...others] = guardNodeFlags;
  expect(clone).toContain(`'${first}'`);
  expect(clone).toContain(`'${others.join(' ')}'`);
  for (const [name, value] of Object.entries(guardMallocSettings))
    expect(bundle).toContain(`${name}-${value}`);
});
