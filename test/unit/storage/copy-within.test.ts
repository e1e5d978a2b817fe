/** Tests the file operations of `storage copy` with the real `cp`. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { copyWithin, inspectCopy } from '../../../plugins/storage/host/copy-within.ts';

let root: string;
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'trellis-copy-within-'));
  write('volumes/data/base/table', 'rows');
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(join(root, path)), { recursive: true });
  fs.writeFileSync(join(root, path), text);
}
const read = (path: string): string => fs.readFileSync(join(root, path), 'utf8');

function copy(from: string, to: string, swap = (work: () => Promise<void>) => work()) {
  const { signal } = new AbortController();
  return copyWithin({ root, from, to }, { signal, keptName: 'kept', swap });
}

test('copies modes and links into an empty target, and deletes what an interrupted copy left', async () => {
  fs.chmodSync(join(root, 'volumes/data'), 0o710);
  fs.symlinkSync('base', join(root, 'volumes/data/link'));
  fs.mkdirSync(join(root, 'volumes/pg'));
  write('.trellis-copy/data/stale', '');
  expect(await copy('volumes/data', 'volumes/pg')).toBeUndefined();
  expect(fs.statSync(join(root, 'volumes/pg')).mode & 0o777).toBe(0o710);
  expect(fs.readlinkSync(join(root, 'volumes/pg/link'))).toBe('base');
  expect(fs.readdirSync(join(root, 'volumes/pg'))).toEqual(['base', 'link']);
  expect([read('volumes/data/base/table'), fs.readdirSync(root)]).toEqual(['rows', ['volumes']]);
});

test.each([
  ['volumes/data', 'volumes/pg', 'volumes/pg/base/table', 'kept/pg/new'],
  ['volumes/data', 'volumes/data/18/docker', 'volumes/data/18/docker/base/table', null],
  ['volumes/data/base', 'volumes/data', 'volumes/data/table', 'kept/data/base/table'],
  ['volumes/data/base/table', 'volumes/pg/new', 'volumes/pg/new', 'kept/new'],
])('copies %s to %s, and keeps the previous data', async (from, to, copied, kept) => {
  write('volumes/pg/new', 'newer');
  expect((await copy(from, to)) !== undefined).toBe(kept !== null);
  expect(read(copied)).toBe('rows');
  expect(read(kept ?? 'volumes/data/base/table')).toBe(kept?.endsWith('new') ? 'newer' : 'rows');
});

test('leaves nothing behind if it is canceled', async () => {
  const cancel = () => Promise.reject(new Error('canceled'));
  await expect(copy('volumes/data', 'image/pg', cancel)).rejects.toThrow('canceled');
  expect(fs.readdirSync(root)).toEqual(['volumes']);
});

test.each([
  ['link', 'new', 'link is a symbolic link'],
  ['link/data', 'new', 'link is a symbolic link'],
  ['volumes/data', 'link/new/deeper', 'link is a symbolic link'],
  ['volumes/none', 'new', 'does not exist'],
  ['volumes/data', 'volumes/data/base/table/new', 'is not a directory'],
  ['volumes/data/base/table', 'volumes', 'the other is a directory'],
])('refuses to copy %s to %s', async (from, to, reason) => {
  fs.symlinkSync('volumes', join(root, 'link'));
  await expect(inspectCopy({ root, from, to })).rejects.toThrow(reason);
});
