/** Tests the web UI's forms for sites and standbys. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Browser, Page } from 'playwright-core';
import type { HostRow } from '../../daemon/answers/host.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';

let world: PageWorld;
let browser: Browser;
let base: string;

beforeAll(async () => {
  const options = { hostCount: 3, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  const text = `apiVersion: trellis/v1
storage: { notes: { role: web, path: /srv/notes, driver: sync, exclusive: true } }`;
  await world.call('desired/apply', { text, source: 'notes' });
  world.pass(15_000);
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

test('invites a host into a site', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('hosts/invite');
  const sent = page.waitForRequest(/invite\/create/);
  await page.getByLabel('Site (optional)').fill('east');
  await page.getByLabel('Number of hosts').press('Enter');
  expect((await sent).postDataJSON()).toMatchObject({ meta: { dc: 'east' } });
});

test('moves storage to another host', async () => {
  const activeHost = async () => (await world.call<readonly StorageRow[]>('storage/ls'))[0]?.active;
  const target = (await activeHost()) === 'h2' ? 'h3' : 'h2';
  const { page, go } = await pageOf(browser, { world, base });
  await go('storage');
  await page.getByLabel('Move to a host: notes').click();
  await page.getByRole('button', { name: target }).click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: `Move to ${target}` })
    .click();
  await expect.poll(activeHost, { timeout: 20_000 }).toBe(target);
});
