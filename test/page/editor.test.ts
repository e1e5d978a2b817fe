/** Tests the file editor: keys, errors, pasted text and dropped files. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { axe, overhang, violations } from './accessibility.ts';
import { editorText, launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

const soon = { timeout: 10_000 };

let world: PageWorld;
let base: string;
let browser: Browser;

const file =
  'apiVersion: trellis/v1\nservices:\n  site:\n    role: web # Public\n    image: "demo/site:1"\n';

beforeAll(async () => {
  const options = { hostCount: 1, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  await world.call('desired/apply', { text: file, noPush: true });
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

async function open(path = 'services/new?by=file') {
  const { page, go, errors } = await pageOf(
    browser,
    { world, base },
    {},
    { reducedMotion: 'reduce', permissions: ['clipboard-read', 'clipboard-write'] },
  );
  await go(path);
  return { page, errors, editor: page.locator('.cm-content') };
}

async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.keyboard.press('Control+v');
}

test('typing triggers no shortcut and can be undone, and Tab leaves the editor', async () => {
  const { page, editor, errors } = await open();
  await editor.click();
  await paste(page, file);
  await editor.press('Control+a');
  await editor.pressSequentially('logs: /?');
  await expect.poll(() => editorText(editor), soon).toBe('logs: /?');
  await expect
    .poll(() => editor.press('Control+z').then(() => editorText(editor)), soon)
    .toBe(file);
  await editor.press('Control+Home');
  for (const key of ['ArrowRight', 'Shift+ArrowDown', 'x']) await editor.press(key);
  await expect.poll(() => editorText(editor)).toMatch(/^axervices:/);
  await editor.press('Tab');
  expect(await page.locator('.cm-editor:focus-within').count()).toBe(0);
  expect(errors).toEqual([]);
});

test('marks an error at its line, and is accessible in both themes and on a phone', async () => {
  const { page, editor, errors } = await open();
  await editor.click();
  await paste(page, `${file}    imgae: x\n${'# A comment\n'.repeat(300)}`);
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: 'Line 6' }).click();
  await expect.poll(() => page.evaluate('String(getSelection())'), soon).toBe('    imgae: x');
  expect(await editor.getAttribute('aria-invalid')).toBe('true');
  await editor.press('Control+Home');
  await editor.press('Enter');
  expect(await editor.locator('.cm-error').allTextContents()).toEqual(['    imgae: x']);
  expect(await editor.locator('.cm-error span').allTextContents()).toEqual(['imgae']);
  await editor.press('Control+f');
  await page.getByRole('textbox', { name: 'Find' }).pressSequentially('site');
  await page.evaluate(axe);
  expect(await violations(page)).toEqual([]);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.setViewportSize({ width: 360, height: 740 });
  expect(await violations(page, 'color-contrast')).toEqual([]);
  expect(await overhang(page)).toBe(0);
  expect(errors).toEqual([]);
});

test('converts pasted variables that have a byte order mark and Windows line endings', async () => {
  const { page, editor } = await open('services/site/edit');
  await editor.fill('site:\n  ');
  await paste(page, '\uFEFFenvironment:\r\n  - A=1\r\n');
  await expect.poll(() => editorText(editor), soon).toBe('site:\n  env:\n    A: "1"');
});

test('a dropped Windows file replaces the text, is sent unchanged, and survives a reload', async () => {
  const { page, editor, errors } = await open();
  await editor.fill('old');
  const windows = file.replaceAll('\n', '\r\n');
  using dir = mkdtempDisposableSync(join(tmpdir(), 'editor-'));
  const path = join(dir.path, 'site.yaml');
  writeFileSync(path, `\uFEFF${windows}`);
  const { x, y } = (await editor.boundingBox())!;
  const data = { items: [], files: [path], dragOperationsMask: 1 };
  const devTools = await page.context().newCDPSession(page);
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await devTools.send('Input.dispatchDragEvent', { type, x: x + 20, y: y + 20, data });
  await expect.poll(() => editorText(editor), soon).toBe(file);
  const request = page.waitForRequest('**/api/v1/desired/apply');
  await page.getByRole('button', { name: 'Show plan' }).click();
  expect((await request).postDataJSON()).toMatchObject({ text: windows });
  await page.reload();
  expect(await editorText(editor)).toBe(file);
  expect(errors).toEqual([]);
});
