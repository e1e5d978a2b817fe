/** Tests searching a long log back to its first line. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

const lines = 20_000;
const word = 'licence accepted';

let world: PageWorld;
let base: string;
let browser: Browser;

async function talkingWorld(): Promise<PageWorld> {
  const startWallMs = Date.now() - lines * 1_000;
  const made = await PageWorld.make('shop', { hostCount: 1, roles: ['web'], startWallMs });
  made.behaviors.set('site', {
    log: Array.from({ length: 2 * lines }, (_, i) => (i === 0 ? word : `GET / 200 ${i} ms`)),
  });
  const services = { site: { role: 'web', image: 'demo/site:1' } };
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services });
  await made.call('desired/apply', { text, noPush: true });
  made.pass(5_000);
  return made;
}

beforeAll(async () => {
  [world, browser] = await Promise.all([talkingWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('finds and shows the first of 20,000 log lines', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('services/site');
  const found = page.locator('.log-line.current');
  const field = page.getByLabel('Search logs');
  await field.fill(word);
  await field.press('Enter');
  await found.getByText(word).waitFor();
  await eventually(
    async () => {
      const [line, frame] = [
        await found.boundingBox(),
        await page.locator('.log-lines').boundingBox(),
      ];
      if (line === null || frame === null) return false;
      return line.y >= frame.y && line.y + line.height <= frame.y + frame.height;
    },
    { withinMs: 5_000 },
  );
  await page.getByRole('status').filter({ hasText: '1 of 1 line' }).waitFor();
  await field.fill('no such words');
  await field.press('Enter');
  await page
    .getByRole('status')
    .filter({ hasText: 'No matches in these or older lines' })
    .waitFor();
  await page.getByRole('button', { name: 'Jump to latest' }).click();
  await page.getByText(`${lines} ms`).first().waitFor();
  await field.press('Enter');
  await page.getByRole('status').filter({ hasText: 'No matches in the log' }).waitFor();
  expect(errors).toEqual([]);
});
