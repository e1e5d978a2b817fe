/** Tests the channels and the usage graphs in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { senderKey } from '../../plugins/notifications/sender.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([
    PageWorld.make('shop', { hostCount: 2, startWallMs: Date.now() }),
    launch(),
  ]);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('a channel is added, shows the result of each test, and is removed', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  world.services.set(senderKey, { test: async () => 'the connection was refused' });
  await go('notifications');
  await page.getByRole('button', { name: 'Add channel' }).click();
  await page.getByLabel('Name').fill('phone');
  await page.getByLabel('URL').fill('https://ntfy.test/my-topic');
  await page.getByRole('button', { name: 'Add and send a test' }).click();
  await page.getByText(/test message to phone failed: .*refused/).waitFor();
  world.services.set(senderKey, { test: async () => null });
  await page.getByRole('button', { name: 'Send test' }).click();
  await page.getByText('Delivered a test message to phone').waitFor();
  expect(await page.content()).not.toContain('my-topic');
  await page.getByRole('button', { name: 'Remove…' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Remove', exact: true }).click();
  await page.getByText('No channels yet').waitFor();
});

test("a host's page shows 30 days of usage and its outage", async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('hosts/h2');
  await page.getByLabel('Period').selectOption('30 days');
  await page.getByText(/Availability: 99.86\d?% of 30.0 days observed, down for 60 min/).waitFor();
  expect(await page.locator('rect[data-state=down]').count()).toBe(1);
  expect(await page.locator('.graphs figcaption').allTextContents()).toEqual([
    'CPU',
    'Memory',
    'Network in',
  ]);
  expect(errors).toEqual([]);
});
