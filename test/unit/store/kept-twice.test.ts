import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { copyPathOf, readMirrored, writeMirrored } from '../../../daemon/store/mirrored-file.ts';

let dir: string;
let path: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-twice-'));
  path = join(dir, 'file');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const parse = (bytes: Buffer): string | null =>
  bytes.toString().startsWith('good ') ? bytes.toString() : null;

function read(): { found: ReturnType<typeof readMirrored<string>>; repaired: string[] } {
  const repaired: string[] = [];
  return { found: readMirrored(path, parse, repaired), repaired };
}

test('a file can be read from either copy, and the damaged copy is repaired', () => {
  writeMirrored(path, Buffer.from('good one'));
  const value = { kind: 'found', value: 'good one' };
  expect(read()).toEqual({ found: value, repaired: [] });
  for (const spoil of [
    () => rmSync(path),
    () => writeFileSync(path, 'bad'),
    () => writeFileSync(path, ''),
  ]) {
    spoil();
    expect(read()).toEqual({ found: value, repaired: ['file'] });
    expect(read()).toEqual({ found: value, repaired: [] });
  }
  for (const spoil of [
    () => rmSync(copyPathOf(path)),
    () => writeFileSync(copyPathOf(path), 'good but older'),
  ]) {
    spoil();
    expect(read()).toEqual({ found: value, repaired: [] });
    expect(readFileSync(copyPathOf(path), 'utf8')).toBe('good one');
  }
  for (const one of [path, copyPathOf(path)]) expect(statSync(one).mode & 0o777).toBe(0o600);
});

test('a file without a readable copy is reported as absent or damaged', () => {
  expect(read().found).toEqual({ kind: 'absent' });
  writeMirrored(path, Buffer.from('bad'));
  expect(read()).toEqual({ found: { kind: 'damaged' }, repaired: [] });
});

test.each([
  ['file', 'file.copy', ['file']],
  ['file.copy', 'file', []],
])('an unreadable %s is an error only without a good %s', (unreadable, other, repaired) => {
  mkdirSync(join(dir, unreadable));
  expect(read).toThrow(path);
  writeFileSync(join(dir, other), 'good one');
  expect(read()).toEqual({ found: { kind: 'found', value: 'good one' }, repaired });
});

test('an interrupted write leaves no older copy to fall back on', () => {
  writeMirrored(path, Buffer.from('good but older'));
  mkdirSync(`${copyPathOf(path)}.tmp`);
  expect(() => writeMirrored(path, Buffer.from('good one'))).toThrow(dir);
  writeFileSync(path, 'bad');
  expect(read().found).toEqual({ kind: 'damaged' });
});
