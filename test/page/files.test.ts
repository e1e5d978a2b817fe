/** Tests viewing values and files in the web UI, rendering a file for a host, and setting a value. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf, rowOf } from './browser.ts';
import { hostile, smallWorld } from './small.ts';
import type { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([smallWorld(), launch()]);
  const files = [{ file: 'till.ini', mount: '/etc/till.ini' }];
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    config: { 'till.greeting': { default: hostile, description: hostile } },
    files: { 'till.ini': { template: '{{ host.name }} says {{ config.till.greeting }}\n' } },
    services: { till: { role: 'web', image: 'demo/till:1', files } },
  });
  await world.call('desired/apply', { text, source: 'till.yaml' });
  world.pass(10_000);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('shows a value as plain text, sets it after showing the plan, and updates the rendered file', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await page.setViewportSize({ width: 360, height: 800 });
  await go('files');
  await rowOf(page, 'till.greeting')
    .filter({ hasText: /DefaultSet by \w+till/ })
    .waitFor();
  await page.getByText('Contents of till.ini').click();
  await page.getByRole('combobox', { name: 'Show' }).selectOption('h2');
  await page.getByText(`h2 says ${hostile}`).waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Set till.greeting' }).click();
  await page.getByLabel('Value', { exact: true }).fill('hello');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('dialog').getByText('value till.greeting').first().waitFor();
  await page.getByRole('button', { name: 'Set value' }).click();
  await page.getByText('h2 says hello').waitFor();
  await rowOf(page, 'till.greeting')
    .getByText(/^Environment/)
    .waitFor();
  expect(errors).toEqual([]);
});
