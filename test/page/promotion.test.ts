/** Tests the Promotion page of the web UI. The tests share one cluster and run in order. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { promotingChain, shop, type Chained } from './chained.ts';
import { hostile } from './small.ts';

let chain: Chained;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [chain, browser] = await Promise.all([promotingChain(), launch()]);
  await chain.apply('prod', { services: { extra: shop } }, { draft: 'urgent' });
  base = await chain.world.open();
});

afterAll(async () => {
  await browser?.close();
  await chain?.world.stop();
});

test('shows the waiting fields as text, asks the questions, promotes and reverts', async () => {
  const { page, go, errors } = await pageOf(browser, { world: chain.world, base });
  const dialog = page.getByRole('dialog');
  await page.setViewportSize({ width: 360, height: 800 });
  await go('promotion');
  const block = page.getByRole('figure', { name: 'service shop (changed)' });
  await block.getByText(hostile).waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  // The lines are below their heading, and not in a second column as the fields of a form are.
  await page.setViewportSize({ width: 1280, height: 800 });
  const heading = (await block.locator('figcaption').boundingBox())!;
  const lines = (await block.locator('pre').boundingBox())!;
  expect(lines.x).toBe(heading.x);
  expect(lines.y).toBeGreaterThan(heading.y);
  await page.setViewportSize({ width: 360, height: 800 });
  await page.getByRole('button', { name: 'Promote from staging' }).click();
  await dialog.getByLabel(/demo\/shop:fix in prod/).selectOption('take');
  await dialog.getByLabel('prod has no value for sender').fill('orders');
  await dialog.getByRole('button', { name: 'Show plan' }).click();
  await dialog.getByRole('button', { name: 'Promote to prod' }).click();
  await page.getByText('Nothing to promote').waitFor();
  expect(chain.view().services.get('shop')?.image).toBe('demo/shop:2');
  expect(chain.view().values.get('sender')?.own).toBe('orders');
  await page.getByRole('row', { name: /mail/ }).getByRole('button', { name: 'Revert' }).click();
  await dialog.getByRole('button', { name: 'Revert in prod' }).click();
  await page.getByRole('row', { name: /mail.*Reverted/ }).waitFor();
  expect(chain.view().services.get('shop')?.image).toBe('demo/shop:fix');
  expect(errors).toEqual([]);
});

test('an untested change needs two confirmations', async () => {
  const { page, go } = await pageOf(browser, { world: chain.world, base });
  const proceed = (step: number) =>
    page
      .getByRole('dialog', { name: `warning ${step} of 2` })
      .getByRole('button', { name: 'Continue in prod' });
  await go('promotion');
  await page
    .getByRole('row', { name: /urgent/ })
    .getByRole('button', { name: 'Promote' })
    .click();
  await page.getByRole('button', { name: 'Promote to prod' }).click();
  await proceed(1).click();
  expect(await proceed(2).isDisabled()).toBe(true);
  expect(chain.view().services.has('extra')).toBe(false);
  await page.getByLabel('Type prod to confirm').fill('prod');
  await proceed(2).click();
  await page.getByText('Promoted urgent to prod').waitFor();
  expect(chain.view().services.has('extra')).toBe(true);
});
