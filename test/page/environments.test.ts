/** Tests switching between environments in the web UI. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const envs = ['prod', 'staging'];
  const options = { hostCount: 2, envs, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  const text =
    'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: demo/site:1 } }';
  for (const [host, env] of envs.entries()) {
    await world.call('desired/apply', { text, noPush: true, wait: true }, { host });
    await world.call('secret/put', { name: `${env}-token`, secretValue: 'abc' }, { host });
  }
  await world.call('env/chain', { names: ['staging', 'prod'] });
  world.addOperator('pat', [{ right: 'operator', env: 'prod' }]);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

async function switchTo(page: Page, name: string): Promise<void> {
  await page.getByLabel('Switch environment').click();
  await page.getByRole('button', { name, exact: true }).click();
}

test('after switching, the live data, plugin pages and actions are those of staging', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('');
  await switchTo(page, 'staging');
  await page.getByRole('link', { name: 'shop / staging' }).waitFor();
  await go('hosts');
  expect(await page.locator('main').getByRole('link', { name: /^h\d$/ }).allTextContents()).toEqual(
    ['h2'],
  );
  await go('secrets');
  await page.getByText('staging-token').first().waitFor();
  expect(await page.getByText('prod-token').count()).toBe(0);
  await go('services/site');
  await page.getByLabel('More actions for site').click();
  await page.getByRole('button', { name: /^Stop/ }).click();
  const dialog = page.getByRole('dialog', { name: /\(staging\)/ });
  await dialog.getByRole('button', { name: /^Stop/, disabled: false }).click();
  await expect.poll(() => world.sim.hostsRunning('site-0'), { timeout: 30_000 }).toEqual([0]);
  await dialog.waitFor({ state: 'detached' });
  await switchTo(page, 'prod');
  await page.getByRole('link', { name: 'shop / prod' }).waitFor();
});

test('an operator without permission in staging is told so, and can switch back', async () => {
  const { page, go } = await pageOf(browser, { world, base }, { operator: 'pat' });
  await go('');
  await switchTo(page, 'staging');
  await page.getByText('You do not have permission to see this page in staging').first().waitFor();
  expect(await page.locator('nav a').allInnerTexts()).toEqual(['Settings']);
  await switchTo(page, "This host's environment");
  await page.getByRole('link', { name: 'shop / prod' }).waitFor();
});

test('after switching, the host accepts the stream of a log', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('');
  await switchTo(page, 'staging');
  await page.getByRole('link', { name: 'shop / staging' }).waitFor();
  const stream = page.waitForResponse('**/api/v1/calls');
  await go('services/site');
  expect((await stream).status()).toBe(200);
});
