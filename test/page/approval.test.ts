/** Tests the approval of plans and the shell override in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { approvingWorld, ben, request, siteFile } from './approving.ts';
import { launch, pageOf, rowOf } from './browser.ts';
import type { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([approvingWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

const deployed = (): string | undefined =>
  world.host(0).node.committedPlan()?.inputs.services[0]?.image;

test('shows who wrote a pending change, and lets only another operator approve it', async () => {
  const own = await pageOf(browser, { world, base }, { operator: 'ben' });
  await own.go('changes');
  await own.page.getByRole('button', { name: 'Approve', disabled: true }).waitFor();
  const { page, go } = await pageOf(browser, { world, base });
  await go('');
  await page.getByRole('link', { name: 'Review plan' }).click();
  const pending = page.getByRole('region', { name: 'Awaiting approval' });
  await rowOf(pending, 'service site image: demo/site:1 -> demo/site:2').getByText('ben').waitFor();
  await pending.getByRole('button', { name: 'Approve' }).click();
  await page.getByText('No pending steps or conflicts.').waitFor();
  expect(deployed()).toBe('demo/site:2');
});

test('withdraws a pending change', async () => {
  await request(world, 'desired/apply', siteFile('demo/site:3'), ben);
  const { page, go } = await pageOf(browser, { world, base });
  await go('changes');
  await page.getByRole('button', { name: 'Withdraw' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('demo/site:3 ->').waitFor();
  await dialog.getByRole('button', { name: 'Withdraw' }).click();
  await page.getByText('No pending steps or conflicts.').waitFor();
  expect(world.host(0).node.envView().services.get('site')?.image).toBe(deployed());
});

test('opens a shell only after an override', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/site');
  await page.getByRole('button', { name: 'Shell', exact: true }).click();
  await page.getByText('Opening a shell raises an alarm.').waitFor();
  await page.getByRole('button', { name: 'Override' }).click();
  await page.getByText(/^Connected to site-/).waitFor();
});

test('says that an action was saved and awaits approval', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/site');
  await page.locator('main').getByRole('button', { name: 'Restart', exact: true }).click();
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').waitFor();
  await dialog.getByRole('button', { name: /^Restart/, disabled: false }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.getByText("Saved. The change awaits a second operator's approval.").waitFor();
});
