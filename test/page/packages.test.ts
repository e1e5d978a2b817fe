/** Tests importing packages in the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Publisher } from '../unit/packages/publisher.ts';
import { launch, pageOf } from './browser.ts';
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

test('imports an uploaded package only with its signature, and a shipped one without', async () => {
  const publisher = new Publisher();
  onTestFinished(() => publisher.remove());
  const text = `apiVersion: trellis/v1\nroles: { web: { signers: [acme ${publisher.key('key')}] } }`;
  await world.call('desired/apply', { text });
  const file = publisher.write('wiki.yaml', 'services: { app: { image: demo/app } }', 'key');
  const { page, go } = await pageOf(browser, { world, base });
  const press = (name: string): Promise<void> => page.getByRole('button', { name }).click();
  await page.setViewportSize({ width: 360, height: 800 });
  await go('packages');
  await page.getByLabel('Package file').setInputFiles(file);
  await press('Show plan');
  await page.getByText('wiki.yaml.sig is missing').waitFor();
  await page.getByLabel('Signature').setInputFiles(`${file}.sig`);
  await press('Show plan');
  await page.getByText('has no digest').waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await press('Apply');
  await page.getByText('Imported wiki.yaml').waitFor();
  await go('packages');
  await page.getByLabel('Name').fill('memcached');
  await page.getByLabel('Role').fill('web');
  await press('Show plan');
  await press('Apply');
  await page.getByText('Imported memcached').waitFor();
  expect([...world.host(0).node.envView().services.keys()].toSorted()).toEqual([
    'memcached',
    'wiki-app',
  ]);
});
