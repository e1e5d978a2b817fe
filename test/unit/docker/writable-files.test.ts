/** Tests files that are deployed with a service and that its containers may modify. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { deployWritableFile } from '../../../plugins/docker/volumes/writable-files.ts';

let dir: string;
let to: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-brought-'));
  mkdirSync(join(dir, 'single'));
  to = join(dir, 'single/acme.json');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const events: string[] = [];
const log = { info: (event: string) => void events.push(event), warn: () => {} } as never;

async function deploy(text: string, mode = 0o600): Promise<string> {
  const from = join(dir, 'content');
  writeFileSync(from, text);
  chmodSync(from, mode);
  await deployWritableFile(from, to, log);
  return `${readFileSync(to, 'utf8')} ${(statSync(to).mode & 0o777).toString(8)}`;
}
const readBackup = (): string =>
  readFileSync(join(dir, 'single/.trellis-replaced-acme.json'), 'utf8');

test("keeps a container's changes until new content is deployed, and then saves them as a backup", async () => {
  expect(await deploy('one')).toBe('one 600');
  writeFileSync(to, 'written');
  expect(await deploy('one')).toBe('written 600');
  expect(await deploy('two')).toBe('two 600');
  expect(readBackup()).toBe('written');
  // The file was not modified this time, so the earlier backup is kept.
  expect(await deploy('one')).toBe('one 600');
  expect(readBackup()).toBe('written');
  expect(readdirSync(join(dir, 'single'))).toHaveLength(3);
});

test('applies a new mode without replacing the content, and only when the project changes the mode', async () => {
  await deploy('one', 0o644);
  writeFileSync(to, 'written');
  expect(await deploy('one', 0o600)).toBe('written 600');
  chmodSync(to, 0o640);
  expect(await deploy('one', 0o600)).toBe('written 640');
});

test('gives new content the mode that was set on the host, unless the project changes the mode too', async () => {
  await deploy('one', 0o644);
  chmodSync(to, 0o666);
  expect(await deploy('two', 0o644)).toBe('two 666');
  expect(await deploy('three', 0o600)).toBe('three 600');
});

test('uses a file that was created manually, and recreates a deleted one', async () => {
  writeFileSync(to, 'taken along', { mode: 0o600 });
  expect(await deploy('')).toBe('taken along 600');
  rmSync(to);
  expect(await deploy('')).toBe(' 600');
});

test("repeats a replacement that a daemon crash interrupted, and keeps the backup of the service's changes", async () => {
  await deploy('one');
  writeFileSync(to, 'written');
  await deploy('two');
  // Simulate a crash after the new file was put in place but before that was recorded.
  writeFileSync(join(dir, 'single/.trellis-brought-acme.json'), 'one');
  expect(await deploy('two')).toBe('two 600');
  expect(readBackup()).toBe('written');
});

test('does not replace a directory with a file', async () => {
  mkdirSync(to);
  await expect(deploy('one')).rejects.toThrow('is not a regular file');
  expect(existsSync(to)).toBe(true);
});
