/**
 * Tests the firewall view. Simulated hosts have no kernel firewall, so the report is mocked, but all changes go through
 * the real API.
 */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { FirewallAnswer } from '../../plugins/firewall/host/report-types.ts';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

const hostile = '<img src=x onerror=alert(1)>';
const data: FirewallAnswer = {
  host: 'h1',
  policy: 'closed',
  hosts: 'potential',
  state: 'trial',
  leftMs: 30_000,
  reason: 'log in again, and run `trellis firewall keep` in that session',
  rows: [
    {
      kind: 'site',
      port: '443/tcp',
      from: ['everybody'],
      askedBy: 'site shop.example.com',
      letIn: 12_031,
    },
    {
      kind: 'taken-over',
      port: '3306/tcp',
      from: ['everybody'],
      askedBy: `taken over: ${hostile}`,
    },
    {
      kind: 'number',
      port: '20003/tcp',
      at: '10.0.0.1',
      from: ['h1', 'h2'],
      askedBy: 'db/sql',
      refused: 17,
      lastRefused: '2001:db8:1234:5678:9abc:def0:1234:5678',
    },
  ],
  refused: [{ from: 'blog', to: 'db/sql', tries: 3 }],
  others: [],
};

beforeAll(async () => {
  const options = { hostCount: 2, roles: ['web'], startWallMs: Date.now() - 60_000 };
  [world, browser] = await Promise.all([PageWorld.make('walls', options), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('lists ports with their counters on a phone screen, closes a port and changes the policy', async () => {
  const { page, go, errors } = await pageOf(
    browser,
    { world, base },
    {},
    { viewport: { width: 360, height: 740 } },
  );
  await page.route('**/api/v1/firewall/show', (route) => route.fulfill({ json: data }));
  await go('firewall');
  await page.getByRole('heading', { name: 'h1 On trial for another 30 s' }).waitFor();
  expect(
    await page.getByRole('region', { name: 'Ports of h1' }).locator('tbody tr').allInnerTexts(),
  ).toEqual([
    expect.stringMatching(/^443\/tcp\s+everybody\s+Site shop.example.com\s+12,031 allowed$/),
    expect.stringContaining(hostile),
    expect.stringMatching(
      /^20003\/tcp\s+10.0.0.1\s+h1, h2\s+db\/sql\s+17 refused, last from 2001:/,
    ),
  ]);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(360);
  const settings = () => world.sim.node(0).node.envView().firewall;
  for (const name of ['Close 3306/tcp', 'Set policy to declared']) {
    await page.getByRole('button', { name }).click();
    await page.getByRole('dialog').getByRole('button', { name, disabled: false }).click();
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
  }
  expect(settings()).toMatchObject({ policy: 'declared', ports: [{ first: 3306, from: false }] });
  expect(errors).toEqual([]);
});
