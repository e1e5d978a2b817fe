/** Tests adding and removing an account in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sampleKey } from '../unit/accounts/sample-key.ts';
import { launch, pageOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 2, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('refuses a private key, adds an account, shows its comment as text, and removes it', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const dialog = page.getByRole('dialog');
  await page.setViewportSize({ width: 360, height: 800 });
  await go('accounts');
  await page.getByRole('button', { name: 'Add account' }).click();
  await page.getByLabel('User name').fill('carla');
  await page.getByLabel('Public keys').fill('-----BEGIN OPENSSH PRIVATE KEY-----');
  await dialog.getByText('contains a private key').waitFor();
  expect(await dialog.getByRole('button', { name: 'Show plan' }).isDisabled()).toBe(true);
  await page.getByLabel('Public keys').fill(`${sampleKey(1)} ${hostile}\n`);
  await page.getByLabel('Allow sudo').check();
  await dialog.getByRole('button', { name: 'Show plan' }).click();
  await dialog.getByText(/can use sudo: all hosts/).waitFor();
  await dialog.getByRole('button', { name: 'Grant access' }).click();
  await page.getByRole('table', { name: 'Keys of carla' }).getByText(hostile).waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Remove account' }).click();
  await dialog.getByText(/will have root access to h1 and h2/).waitFor();
  await dialog.getByRole('button', { name: 'Remove account' }).click();
  await page.getByText('No accounts yet').waitFor();
  expect(errors).toEqual([]);
});
