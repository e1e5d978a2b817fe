/** Tests the web UI behind a reverse proxy that terminates TLS and adds a path prefix. */
import { navigate } from '../testbed/browser.ts';
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { request } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf, settled } from './browser.ts';
import { passphrase } from './create-cluster.ts';
import { smallWorld } from './small.ts';
import type { PageWorld } from './world.ts';

const below = '/tools/cluster';
let world: PageWorld;
let base: string;
let browser: Browser;
let proxy: Server;

beforeAll(async () => {
  [world, browser] = await Promise.all([smallWorld(), launch()]);
  const { port } = new URL(await world.open());
  proxy = createServer((asked, answer) => {
    const { method, headers, url = '' } = asked;
    if (!url.startsWith(`${below}/`)) return answer.writeHead(404).end();
    const path = url.slice(below.length);
    const to = { host: '127.0.0.1', port, path, method, headers, rejectUnauthorized: false };
    const passed = request(to, (given) => {
      answer.writeHead(given.statusCode ?? 502, given.headers);
      given.pipe(answer);
    });
    passed.on('error', () => answer.destroy());
    answer.on('close', () => passed.destroy());
    return asked.pipe(passed);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  base = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${below}`;
});
afterAll(async () => {
  await browser?.close();
  proxy?.closeAllConnections();
  proxy?.close();
  await world?.stop();
});

test('supports login, navigation, live updates and actions behind a proxy', async () => {
  const watched = await pageOf(browser, { world, base }, null);
  const { page, errors } = watched;
  await page.goto(`${base}/`);
  await page.getByLabel('Operator').fill('anna');
  await page.getByLabel('Passphrase').fill(passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText(/^Connected to/).waitFor();
  expect(page.url()).toBe(`${base}/ui/`);
  await navigate(page, 'Projects', 'Services');
  await page.getByRole('main').getByRole('link', { name: 'site', exact: true }).first().click();
  expect(page.url()).toBe(`${base}/ui/services/site`);
  await page.reload();
  await settled(watched);
  await page.getByRole('button', { name: 'Restart' }).click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Restart/, disabled: false })
    .click();
  await page.getByRole('status').filter({ hasText: /site/ }).waitFor();
  await page.goto(`${base}/ui/map`);
  await settled(watched);
  expect(errors).toEqual([]);
});

test('copies a wall display link without the Clipboard API, as over plain HTTP', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await page.addInitScript(
    `Object.defineProperty(Navigator.prototype, 'clipboard', { value: undefined })`,
  );
  await go('me');
  const name = page.getByLabel('Name of the new display');
  await name.fill('hall');
  await page.getByRole('button', { name: 'Add display' }).click();
  await page.getByRole('button', { name: 'Copy' }).click();
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  await name.press('ControlOrMeta+V');
  expect(await name.inputValue()).toMatch(/^https:.*\/ui\/kiosk#display=trellis_display_/);
  await page.getByRole('button', { name: 'Remove hall' }).click();
  await page.getByRole('button', { name: 'Remove hall' }).waitFor({ state: 'detached' });
});
