/** Tests the Machines view of the web UI. */
import { expect, onTestFinished, test } from 'vitest';
import { metalRecords } from '../../plugins/metal/records.ts';
import { launch, pageOf } from './browser.ts';
import { metalWorld } from './metal-world.ts';

test('shows the boot timeline, erases a disk only after its ID is typed, and rolls out a version', async () => {
  const [world, browser] = await Promise.all([metalWorld(), launch()]);
  onTestFinished(() => browser.close().then(() => world.stop()));
  const { page, go, errors } = await pageOf(browser, { world, base: await world.open() });
  const button = (name: string) => page.getByRole('button', { name, exact: true }).first();
  await go('hosts');
  await page.getByRole('link', { name: 'Add machines' }).click();
  await button('Timeline').click();
  await page.getByText('Network boot started').waitFor();
  await button('Install').click();
  await page.getByLabel(/Erase S4EV1 .*<b>photos<\/b>/).check();
  await button('Show plan').click();
  await page.getByText('All data on S4EV1 is destroyed').waitFor();
  expect(await button('Erase and install').isDisabled()).toBe(true);
  await page.getByLabel('Type S4EV1 to confirm').fill('S4EV1');
  await button('Erase and install').click();
  await page.getByText('Installing', { exact: true }).waitFor();
  expect([...metalRecords(world.host(0).node.envView()).machines.values()]).toMatchObject([
    { disk: { id: 'S4EV1' } },
  ]);
  await button('Roll out').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Roll out' }).click();
  await page.getByText('0 of 1 host done').waitFor();
  expect(errors).toEqual([]);
});
