/** Tests the Network view of the web UI. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';
import { tunnelTopic } from '../../crdt/facts/tunnel-fact.ts';
import { publishPartial } from './facts.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 3, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('sets and removes an address, and changes a setting after showing its effects', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const dialog = page.getByRole('dialog');
  const press = (name: string) => dialog.getByRole('button', { name }).click();
  await go('network');
  await page.getByRole('button', { name: 'Set address' }).click();
  await dialog.getByLabel('Role').fill('web');
  await dialog.getByLabel(/^Address/).fill('192.0.2.100');
  await press('Show plan');
  await press('Save');
  await page.getByRole('table', { name: 'Addresses' }).getByText('192.0.2.100').waitFor();
  const row = page.getByRole('row').filter({ hasText: 'time.role' });
  await row.getByRole('button', { name: 'Edit' }).click();
  await dialog.getByLabel('Value').fill('web');
  await press('Show plan');
  await dialog.getByText(/replaces systemd-timesyncd/).waitFor();
  await press('Save');
  await row.getByText('web', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Remove' }).click();
  await press('Remove address');
  await page.getByText('A floating address moves').waitFor();
  expect(errors).toEqual([]);
});

test('the map shows each pair of hosts as direct, relayed or unreachable', async () => {
  const [a, b, c] = [0, 1, 2].map((index) => world.host(index).node.self.host);
  for (const index of [0, 1, 2]) {
    world.host(index).advertise = `192.0.2.${index + 1}`;
    world.host(index).publish();
  }
  const publish = (index: number, more = {}) =>
    publishPartial(world.host(index).node, tunnelTopic, { state: 'up', peerCount: 2, ...more });
  // Simulated hosts have no tunnel, so the test confirms each step of the switch for them.
  const stops = [0, 1, 2].map((index) => {
    const { node } = world.host(index);
    return node.onChange(() =>
      queueMicrotask(() => publish(index, { stage: node.envView().encryption })),
    );
  });
  await world.call('env/set', { key: 'network.encrypt', value: ['on'] });
  for (const stop of stops) stop();
  const { page, go, errors } = await pageOf(browser, { world, base });
  publish(0, { pathMtus: { [b!]: 1_200 } });
  publish(1, { indirect: [c], relays: { [c!]: a } });
  publish(2, { indirect: [b], relays: { [b!]: a } });
  await go('map');
  const row = (hasText: RegExp) => page.getByRole('row').filter({ hasText }).waitFor();
  await row(/Direct.*MTU is too large.*1200/);
  await row(/Relayed.*through/);
  publish(2, { indirect: [b] });
  await row(/Unreachable.*7442\/udp is blocked/);
  expect(errors).toEqual([]);
});
