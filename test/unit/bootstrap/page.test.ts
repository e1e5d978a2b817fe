/** Tests how the web UI is added to the bundle, and which of its files a host serves after an upgrade. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { layOutPage, licenses } from '../../../bootstrap/release/build.ts';
import { PageSource } from '../../../bootstrap/web-ui/page-source.ts';
import { silentLog } from '../../../daemon/base/logger.ts';

let work: string;
let keptDir: string;
beforeEach(() => {
  work = mkdtempSync(path.join(os.tmpdir(), 'page-'));
  keptDir = path.join(work, 'kept');
});
afterEach(() => rmSync(work, { recursive: true, force: true }));

test('bundles the web UI with the licenses of all its dependencies', async () => {
  const dir = path.join(work, 'ui');
  const places = await layOutPage(dir);
  const names = readdirSync(dir).map((name) => name.replace(/-[A-Z0-9]{8}\./, '.'));
  expect(names).toEqual(expect.arrayContaining(['index.html', 'main.js', 'main.css', 'xterm.css']));
  const text = await licenses(places);
  for (const name of [
    'preact',
    '@xterm/xterm',
    'lucide-static',
    '@codemirror/view',
    '@lezer/yaml',
    'uplot',
  ])
    expect(text).toContain(`\n== ${name} `);
});

/** Simulates a daemon of the given release and returns what it serves for each file name. */
async function ask(release: string, names: readonly string[], warned: string[] = []) {
  const bundled = path.join(work, release);
  mkdirSync(bundled, { recursive: true });
  for (const name of ['index.html', `late-${release}.js`])
    writeFileSync(path.join(bundled, name), `${name} of ${release}`);
  const log = { ...silentLog, warn: (event: string): void => void warned.push(event) };
  const source = new PageSource({ keptDir, log, bundled });
  // Request an unknown file to wait until the copies are saved. Files of the current release are served without
  // waiting.
  await source.file('none.js');
  const answers = await Promise.all(names.map(async (name) => source.file(name)));
  return answers.map((one) => (one === null ? null : Buffer.from(one).toString()));
}

/** Makes all saved copies look older than any that are saved later. */
function age(): void {
  for (const name of readdirSync(keptDir)) {
    const dir = path.join(keptDir, name);
    utimesSync(dir, new Date(0), new Date(0));
  }
}

test("serves the previous release's lazy-loaded files after an upgrade, but always the newest index page", async () => {
  const names = ['index.html', 'late-a.js', 'late-b.js'];
  expect(await ask('a', names)).toEqual(['index.html of a', 'late-a.js of a', null]);
  age();
  const [index, ...parts] = await ask('b', names);
  expect([index, ...parts]).toEqual(['index.html of b', 'late-a.js of a', 'late-b.js of b']);
  expect(await ask('c', names)).toEqual(['index.html of c', null, 'late-b.js of b']);
  expect(readdirSync(keptDir)).toHaveLength(2);
});

test('does not serve a truncated copy of the web UI, and saves it again', async () => {
  await ask('a', ['late-a.js']);
  const [copy = ''] = readdirSync(keptDir);
  const part = path.join(keptDir, copy, 'late-a.js');
  writeFileSync(part, 'late');
  await ask('a', ['late-a.js']);
  expect(await ask('b', ['late-a.js'])).toEqual(['late-a.js of a']);
  writeFileSync(part, 'late');
  expect(await ask('b', ['late-a.js', 'late-b.js'])).toEqual([null, 'late-b.js of b']);
  expect(readdirSync(keptDir)).toHaveLength(1);
});

test('serves the web UI even if no copy can be saved', async () => {
  writeFileSync(keptDir, 'no directory');
  const warned: string[] = [];
  expect(await ask('a', ['late-z.js', 'index.html'], warned)).toEqual([null, 'index.html of a']);
  expect(warned).toEqual(['page.not-kept']);
});
