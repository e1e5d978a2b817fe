/** Tests the wall display view, which has no interactive controls. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

async function twoHosts(): Promise<PageWorld> {
  const startWallMs = Date.now() - 60_000;
  const made = await PageWorld.make('hall', { hostCount: 2, roles: ['web'], startWallMs });
  const service = { role: 'web', image: 'demo/site:1' };
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    services: { site: service, archive: service },
  });
  await made.call('desired/apply', { text, noPush: true });
  await made.call('service/stop', { service: 'archive' });
  made.pass(5_000);
  return made;
}

beforeAll(async () => {
  [world, browser] = await Promise.all([twoHosts(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('shows hosts and services in columns, and no buttons when the host stops responding', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('kiosk');
  const rows = (name: string) => page.getByRole('region', { name }).getByRole('listitem');
  await rows('Services').filter({ hasText: 'archive Stopped' }).waitFor();
  expect(await rows('Services').allInnerTexts()).toEqual([
    expect.stringMatching(/^site\s+1 of 1$/),
    expect.stringMatching(/^archive\s+Stopped$/),
  ]);
  const boxes = await Promise.all([0, 1].map((i) => rows('Hosts').nth(i).boundingBox()));
  expect(boxes[0]?.y).toBe(boxes[1]?.y);
  await world.close();
  await page.getByRole('status').filter({ hasText: 'is not responding' }).waitFor();
  expect(await page.locator('.kiosk :is(a, button)').count()).toBe(0);
});
