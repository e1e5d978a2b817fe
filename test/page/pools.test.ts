/** Tests the Pools view of the web UI. */
import { expect, onTestFinished, test } from 'vitest';
import { blockWorld } from './block-world.ts';
import { launch, pageOf } from './browser.ts';

test('shows the state of each copy, and repairs a degraded volume', async () => {
  const [{ world, reserved }, browser] = await Promise.all([blockWorld(), launch()]);
  onTestFinished(() => browser.close().then(() => world.stop()));
  const { page, go, errors } = await pageOf(browser, { world, base: await world.open() });
  await go('storage');
  await page.getByRole('link', { name: 'View pools' }).click();
  await page.getByText('h1 complete, h2 behind').waitFor();
  await page.getByText('<b>unreachable</b>').first().waitFor();
  await page.getByRole('button', { name: 'Repair' }).click();
  await page.getByText(/create a copy of pg in pool h3/i).waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Repair' }).click();
  await page.getByText('h1 complete, h3 behind').waitFor();
  expect([reserved.at(-1), errors]).toMatchObject([{ pool: 'h3', isFresh: false }, []]);
});
