/** Tests the web UI's forms for sites and standbys. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Browser, Page } from 'playwright-core';
import type { HostRow } from '../../daemon/answers/host.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let browser: Browser;
let base: string;

beforeAll(async () => {
  const options = { hostCount: 3, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  base = await world.open();
});
afterAll(() => browser?.close().then(() => world.stop()));

async function save(path: string, button: string, label: string, text: string): Promise<Page> {
  const { page, go } = await pageOf(browser, { world, base });
  await go(path);
  await page.locator('main').getByRole('button', { name: button }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel(label, { exact: true }).fill(text);
  await dialog.getByLabel(label, { exact: true }).press('Enter');
  await dialog.getByRole('button', { name: 'Save', disabled: false }).click();
  await dialog.waitFor({ state: 'detached' });
  return page;
}

test('sets the site of a host', async () => {
  const page = await save('hosts/h2', 'Site', 'Site', ' north ');
  await page.getByText('dc=north').waitFor();
  const hosts = await world.call<readonly HostRow[]>('host/ls');
  expect(hosts.find(({ name }) => name === 'h2')?.meta).toMatchObject({ dc: 'north' });
});

test('sets the time after which standbys are replaced', async () => {
  await save('storage', 'Standby timeout…', 'Timeout', '2h');
  expect(await world.call('env/show')).toMatchObject({ settings: { 'standby-timeout': '2h' } });
});
