/** Tests files that are deployed with a service and that its containers may modify. */
import { hash } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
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
const savedFor = (seed: string): string =>
  join(dir, `single/.trellis-replaced-acme.json.${hash('sha256', seed).slice(0, 12)}`);
const brought = (): string => join(dir, 'single/.trellis-brought-acme.json');
const allContents = (): string[] =>
  readdirSync(join(dir, 'single')).map((name) => readFileSync(join(dir, 'single', name), 'utf8'));

test("keeps a container's changes until new content is deployed, and returns them with their content", async () => {
  expect(await deploy('one')).toBe('one 600');
  writeFileSync(to, 'written');
  expect(await deploy('one')).toBe('written 600');
  expect(await deploy('two')).toBe('two 600');
  expect(readFileSync(savedFor('one'), 'utf8')).toBe('written');
  expect(await deploy('one')).toBe('written 600');
  // The unmodified second version is not worth keeping.
  expect(readdirSync(join(dir, 'single'))).toHaveLength(2);
});

test('keeps the changes to every version through rollbacks, and the file that 0.3.0 saved', async () => {
  const released = join(dir, 'single/.trellis-replaced-acme.json');
  writeFileSync(released, 'saved by 0.3.0');
  const seen: string[] = [];
  for (const [step, seed] of ['A', 'B', 'A', 'B', 'C', 'A'].entries()) {
    seen.push(await deploy(seed));
    appendFileSync(to, String(step));
  }
  expect(seen).toEqual(['A', 'B', 'A0', 'B1', 'C', 'A02'].map((text) => `${text} 600`));
  expect(readFileSync(released, 'utf8')).toBe('saved by 0.3.0');
});

test('keeps both files of one version after a host of 0.3.0 has rolled back to it', async () => {
  await deploy('one');
  writeFileSync(to, 'first');
  await deploy('two');
  writeFileSync(brought(), 'one');
  writeFileSync(to, 'second');
  await deploy('two');
  expect(await deploy('one')).toBe('second 600');
  expect(allContents()).toContain('first');
});

test.each([
  { steps: 1, next: 'one' },
  { steps: 1, next: 'two' },
  { steps: 2, next: 'one' },
  { steps: 2, next: 'two' },
])('deploys $next after a crash in step $steps of a replacement', async ({ steps, next }) => {
  for (const seed of ['two', 'one']) {
    await deploy(seed);
    writeFileSync(to, `written to ${seed}`);
  }
  renameSync(to, savedFor('one'));
  if (steps === 2) writeFileSync(brought(), 'two');
  for (const seed of [next, 'one', 'two'])
    expect(await deploy(seed)).toBe(`written to ${seed} 600`);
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

test("repeats a replacement whose record a replica lacks, and keeps the service's changes", async () => {
  await deploy('one');
  writeFileSync(to, 'written');
  await deploy('two');
  writeFileSync(brought(), 'one');
  expect(await deploy('two')).toBe('two 600');
  expect(await deploy('one')).toBe('written 600');
});

test('does not replace a directory with a file', async () => {
  mkdirSync(to);
  await expect(deploy('one')).rejects.toThrow('is not a regular file');
  expect(existsSync(to)).toBe(true);
});
