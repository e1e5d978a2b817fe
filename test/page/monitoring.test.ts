/** Tests the channels, the usage charts and the overview's summary in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Finding } from '../../daemon/answers/finding.ts';
import { isOpen } from '../../daemon/answers/finding-kinds.ts';
import { senderKey } from '../../plugins/notifications/sender.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

const soon = { timeout: 10_000 };

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([
    PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() - 120_000 }),
    launch(),
  ]);
  const text = 'apiVersion: trellis/v1\nservices: { site: { role: web, image: demo/site:1 } }';
  await world.call('desired/apply', { text, noPush: true, wait: true });
  world.addOperator('val', [{ right: 'viewer', env: 'prod' }]);
  world.pass(65_000);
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

test("a viewer sees a service's deployments and failovers in its charts", async () => {
  const { page, go, errors } = await pageOf(browser, { world, base }, { operator: 'val' });
  page.on('response', (response) => response.ok() || errors.push(response.url()));
  await go('services/site');
  const chart = page.getByRole('figure', { name: 'Memory' });
  await chart.getByTitle(/^Failover at .*: site to h2/).waitFor();
  await page.getByText('Failovers (1)').press('Enter');
  await page.getByText('site to h2').waitFor();
  await page.getByLabel('Period').selectOption('15 minutes');
  await chart.getByTitle(/^Deployment at/).waitFor();
  expect(await chart.getByTitle(/^Failover/).count()).toBe(0);
  expect(errors).toEqual([]);
});

test('a chart shows the value under the pointer, follows the theme and the width, and refreshes', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('hosts/h1');
  const chart = page.getByRole('figure', { name: 'Disk space' });
  await chart.getByText('Latest 310 GB of 500 GB, mean 310 GB, peak 310 GB').waitFor();
  await chart.locator('.u-over').hover();
  await chart.getByText(/^310 GB at /).waitFor();
  const picture = () => page.evaluate("document.querySelector('.chart canvas').toDataURL()");
  const light = await picture();
  await page.emulateMedia({ colorScheme: 'dark' });
  await expect.poll(async () => (await picture()) === light, soon).toBe(false);
  await page.setViewportSize({ width: 360, height: 740 });
  const width = async (part: string) => (await chart.locator(part).boundingBox())?.width;
  await expect.poll(() => width('canvas'), soon).toBe(await width('.chart'));
  await page.waitForResponse('**/host/load', { timeout: 40_000 });
  expect(errors).toEqual([]);
}, 90_000);

test('the overview does not say that nothing needs attention while `status` fails', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await world.call('service/scale', { service: 'site', count: 2, noPlan: true });
  for (const { id } of (await world.call<Finding[]>('cluster/findings')).filter(isOpen))
    await world.call('alert/ack', { id });
  expect(await world.call('cluster/status')).toMatchObject({ ok: false });
  await go('');
  await page.locator('.badge', { hasText: /acknowledged problem|not ready/ }).waitFor();
});
