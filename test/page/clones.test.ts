/** Tests how the web UI shows clones and held hosts. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { heldKey } from '../../crdt/held-hosts.ts';
import type { InviteRow } from '../../daemon/answers/invite.ts';
import { clonesTopic } from '../../plugins/clones/sightings.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 3, startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  const { node } = world.host(1);
  const host = node.hosts().find(({ name }) => name === 'h2')?.id;
  const clone = { host, machine: 'm', address: '10.9.9.9', hardware: '<b>b</b>', recorded: 'a' };
  publishPartial(node, clonesTopic, { machines: [clone], duplicates: [] });
  await world.call('host/set', { host: 'h3', pairs: [`${heldKey}=yes`] });
  world.pass(2_000);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('the page of a host names its clone, and offers no way to confirm it', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('hosts');
  await page.getByText('Clone detected', { exact: true }).waitFor();
  await go('hosts/h2');
  const note = page.getByRole('region', { name: 'Clone detected' });
  expect(await note.textContent()).toContain('10.9.9.9 (<b>b</b>)');
  expect(await note.getByRole('button', { name: /^Confirm/ }).count()).toBe(0);
});

test('a held host can be accepted', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('hosts/h3');
  const note = page.getByRole('region', { name: 'Held' });
  await note.getByRole('button', { name: 'Accept host' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(/accept the held host h3/i).waitFor();
  await dialog.getByRole('button', { name: 'Accept host', disabled: false }).click();
  await note.waitFor({ state: 'detached' });
});

test('an invitation can hold its hosts', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('hosts/invite');
  await page.getByLabel(/^Hold the host/).check();
  await page.getByRole('button', { name: 'Create join command' }).click();
  await page.getByText('Waiting for the new host').waitFor();
  const invites = await world.call<readonly InviteRow[]>('invite/ls');
  expect(invites.filter(({ meta }) => meta?.[heldKey] === 'yes')).toHaveLength(1);
});

test('an invitation can be for a witness', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('hosts/invite');
  await page.getByLabel(/^Witness/).check();
  await page.getByRole('button', { name: 'Create join command' }).click();
  await page.getByText('Waiting for the new host').waitFor();
  const invites = await world.call<readonly InviteRow[]>('invite/ls');
  expect(invites.filter(({ meta }) => meta['witness'] === 'true')).toMatchObject([{ roles: [] }]);
});
