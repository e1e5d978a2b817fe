/** Tests the Capacity view of the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { capacityTopic, emptyFact } from '../../plugins/capacity/fact.ts';
import { contextKey } from '../../plugins/capacity/operations.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 2, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  world.services.set(contextKey, { member: world.host(0).daemon.access });
  await world.call('desired/apply', {
    text: `apiVersion: trellis/v1
roles: { web: {}, burst: { provider: { name: dev, size: local, max: 0 } } }
services:
  shop: { role: web, image: 'shop:1', count: { perRole: { min: 1, max: 4 } }, resources: { cpu: 1 }, scale: { cpu: 70% } }`,
  });
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('shows the load and the machines, and moves and splits a service', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const { node } = world.host(0);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await go('capacity');
  const machines = [{ name: 'burst-1', host: '', state: 'stuck', reason: '<b>data</b>', todo: '' }];
  const burst = { price: '1 EUR an hour', machines, problem: null, isStopped: false, advice: '' };
  publishPartial(node, capacityTopic, { ...emptyFact, cores: { 'shop-0': 0.9 }, roles: { burst } });
  await page.getByText('CPU 90% (target 70%)').waitFor();
  await page.getByText('<b>data</b>').waitFor();
  const hostNow = () => node.committedPlan()!.plan.placements[0]!.host;
  const other = node.hosts().find(({ id }) => id !== hostNow())!;
  const dialog = page.getByRole('dialog');
  await press('Move instance');
  await dialog.getByLabel(/^Instance/).fill('shop-0');
  await dialog.getByLabel('Host').fill(other.name);
  for (const name of ['Show plan', 'Move']) await press(name);
  await expect.poll(hostNow, { timeout: 20_000 }).toBe(other.id);
  await press('Split service');
  await dialog.getByLabel('Service').fill('shop');
  await dialog.getByLabel('New role').fill('store');
  for (const name of ['Show plan', 'Split']) await press(name);
  await page.getByText('Created role store').waitFor();
  expect([node.envView().services.get('shop')!.role, errors]).toEqual(['store', []]);
});
