/** Tests the Upgrade page of the web UI. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { next, publishBuild, publishStep, writeBundle } from '../unit/upgrade/simulated-hosts.ts';
import { launch, pageOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageWorld } from './world.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-upgrade-`);
let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 3, startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  for (const index of [0, 1, 2])
    publishBuild(world, index, index === 2 ? { installedBy: 'deb' } : {});
  world.pass(1_000);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
  rmSync(dir, { recursive: true });
});

test('previews an upgrade, shows a failure as text, and cancels', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const dialog = page.getByRole('dialog');
  await page.setViewportSize({ width: 360, height: 800 });
  await go('upgrade');
  await page.getByText('No upgrade is in progress').waitFor();
  await page.getByRole('button', { name: 'Upgrade hosts' }).click();
  await page.getByLabel('Bundle').fill(writeBundle(dir, 'next.tar.gz', next));
  await dialog.getByRole('button', { name: 'Show plan' }).click();
  await dialog.getByText(/h2: .* -> 9\.0\.0/i).waitFor();
  await dialog.getByText(/h3 is skipped: .*apt install/i).waitFor();
  await page.keyboard.press('Escape');
  // Simulated hosts store no blobs, so the request is a rollback.
  await world.call('upgrade/rollback', { hosts: ['h1', 'h2'] });
  publishStep(world, 1, 'done');
  publishStep(world, 0, 'failed', hostile);
  const table = page.getByRole('table', { name: 'Builds of the hosts' });
  await table.getByRole('row', { name: /h2.*Done/ }).waitFor();
  await table
    .getByRole('row', { name: /h1.*Failed/ })
    .getByText(hostile)
    .waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Cancel upgrade' }).click();
  await dialog.getByText(/keep their new build/).waitFor();
  await dialog.getByRole('button', { name: 'Cancel upgrade' }).click();
  await page.getByText('was canceled with 1 of 2 hosts done').waitFor();
  await page.getByRole('button', { name: 'Roll back' }).click();
  await dialog.getByRole('button', { name: 'Roll back' }).click();
  await table.getByRole('row', { name: /h1.*Preparing/ }).waitFor();
  expect(errors).toEqual([]);
});
