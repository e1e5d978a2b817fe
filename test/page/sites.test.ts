/** Tests adding, viewing and removing a site in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { balancerTopic } from '../../plugins/sites/schema/balancer-fact.ts';
import { certificatesTopic } from '../../plugins/sites/schema/certificates-fact.ts';
import { originOf } from '../../plugins/sites/certificates/status.ts';
import { launch, pageOf, rowOf } from './browser.ts';
import { hostile, smallWorld } from './small.ts';
import type { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([smallWorld(), launch()]);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('adds a site, shows its request counts and certificate, and removes it', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await page.setViewportSize({ width: 360, height: 800 });
  await go('sites');
  await page.getByRole('link', { name: 'Add site' }).click();
  // Use an IP address so that no DNS lookup is made.
  await page.getByLabel('Domain').fill('192.0.2.7');
  await page.getByLabel('Service').fill('site');
  await page.getByLabel('User', { exact: true }).fill('ann');
  await page.getByLabel('Password').fill('open sesame');
  await page.getByLabel('Protocol').fill('h2c');
  await page.getByRole('button', { name: 'Show plan' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(/Let's Encrypt.*terms/).waitFor();
  await dialog.getByRole('button', { name: 'Add site' }).click();
  await page.getByRole('heading', { name: '192.0.2.7' }).waitFor();
  await page.getByText('Password required; users: ann').waitFor();
  await page.getByText('Backend protocol: h2c').waitFor();
  const dayMs = 86_400_000;
  const claim = { id: 'acme/192.0.2.7', print: 'ab', issuer: hostile, origin: originOf({}) };
  const nowMs = world.clock.wallMs();
  for (const index of world.host(0).node.hosts().keys()) {
    const { node } = world.host(index);
    const life = { fromMs: nowMs - 10.5 * dayMs, untilMs: nowMs + 79.5 * dayMs };
    publishPartial(node, balancerTopic, {
      state: 'running',
      plan: world.host(0).node.committedPlan()?.pointerHash,
    });
    publishPartial(node, certificatesTopic, { held: [{ ...claim, ...life }] });
  }
  await page.getByText(`issued 10 days ago by ${hostile}`).waitFor();
  await rowOf(page, 'Serving')
    .filter({ hasText: '1,234' })
    .getByText('5', { exact: true })
    .first()
    .waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Remove' }).click();
  await dialog.getByText('site 192.0.2.7', { exact: true }).waitFor();
  await dialog.getByRole('button', { name: 'Remove site' }).click();
  await page.getByText('No sites yet').waitFor();
  expect(errors).toEqual([]);
});
