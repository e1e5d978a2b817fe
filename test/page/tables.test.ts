/** Tests the tables, status badges, expandable reasons and host resources of the web UI. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { launch, pageOf, rowOf } from './browser.ts';
import { smallWorld } from './small.ts';
import type { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([smallWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});
afterEach(async () => {
  for (const context of browser.contexts()) await context.close();
});

async function open(path: string): Promise<Page> {
  const { page, go } = await pageOf(browser, { world, base });
  await go(path);
  return page;
}

test.each([
  ['', 'Findings', 'Resource, Status, Details, Age, Actions', 'wal', 'Critical'],
  [
    'services',
    'Unhealthy services',
    'Service, Status, Instances, Details, Image, Role, Actions',
    'mail',
    'Failing',
  ],
  [
    'services/cache',
    'Instances',
    'Instance, Status, Host, Details, Since, Restarts, Last exit',
    'cache-0',
    'Running',
  ],
  ['hosts', 'Hosts', 'Host, Status, Roles, Instances, CPU, Memory, Disk', 'h4', 'Offline'],
  [
    'storage',
    'Hosts of shopdata',
    'Host, Status, Details, Size, Actions',
    'aside-3',
    'Quarantined',
  ],
  [
    'leases',
    'Leases',
    'Lease, Status, Holder, Failover order, Details, Actions',
    'service wal',
    'No holder',
  ],
])(
  '/ui/%s shows the table "%s" with column headings and status badges',
  async (path, name, columns, row, status) => {
    const table = (await open(path)).getByRole('table', { name, exact: true });
    const badge = rowOf(table, row).locator('.badge');
    expect(await badge.innerText()).toBe(status);
    expect(await badge.locator('svg').count()).toBe(1);
    expect((await table.getByRole('columnheader').allInnerTexts()).join(', ')).toBe(columns);
  },
);

test('shows CPU, memory and disk usage on the overview, and only the capacity of an offline host', async () => {
  const page = await open('');
  const hosts = page.getByRole('region', { name: 'Host resources' });
  await rowOf(hosts, 'h2').getByText('62% of 500 GB').waitFor();
  expect(await rowOf(hosts, 'h2').innerText()).toMatch(/Online.*\d+% of 8 cores\s+\d+% of 32 GB/s);
  expect(await rowOf(hosts, 'h4').innerText()).toMatch(/Offline.*\s4 cores\s+16 GB\s+No data$/s);
  await page.getByText('4 online, 1 offline').waitFor();
});

test('shows the usage of the other hosts when one does not respond', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await page.route('**/api/v1/host/load', async (route) => {
    if (route.request().postDataJSON().host !== 'h1') await route.continue();
  });
  await go('hosts');
  await rowOf(page, 'h2').getByText('62% of 500 GB').waitFor();
  expect(await rowOf(page, 'h1').innerText()).not.toContain('%');
  expect(errors).toEqual([]);
});

test('expands a reason to the next step with the keyboard', async () => {
  const row = rowOf(await open('services'), 'mail');
  const nextStep = row.getByText('Next step:');
  expect(await nextStep.isVisible()).toBe(false);
  await row.locator('summary').press('Enter');
  await nextStep.waitFor();
});

test('labels the cells with their column headings on a phone screen', async () => {
  const page = await open('hosts');
  await page.setViewportSize({ width: 360, height: 740 });
  const label = `getComputedStyle(document.querySelector('td[data-label=CPU]'), '::before').content`;
  expect(await page.evaluate(label)).toContain('CPU');
});
