/**
 * Follows a new user who has only the URL that the first host printed. They add a service, add a second host, and find
 * the log line that explains a failure.
 */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { browserOn, openPage, navigate } from '../testbed/browser.ts';
import type { WatchedPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

let cluster: TestCluster;
let second: LocalHost;
let browser: Browser;
let watched: WatchedPage;
let page: Page;
const startMs = performance.now();

beforeAll(async () => {
  // Run from source, as `npm start` does in a clone. The daemon then builds the web UI and the bundle for the second
  // host.
  process.env['TRELLIS_LOCAL_COMMAND'] = '';
  cluster = new TestCluster(await Testbed.create({ hosts: 1 }));
  await cluster.found();
  await webImage(cluster.bed.host(0), 'demo/site:1', 'site');
  second = await cluster.bed.grow({ engine: true, hasTrellis: false });
  const laptop = await cluster.bed.grow({ engine: false, hasTrellis: false });
  browser = await browserOn(cluster.bed, laptop, [cluster.bed.host(0)]);
  watched = await openPage(browser);
  page = watched.page;
}, 240_000);
afterAll(async () => {
  await browser?.close();
  await cluster?.destroy();
  console.log(
    `first minutes: ${Math.round((performance.now() - startMs) / 1_000)} s, set-up included`,
  );
});

it('the URL that a host prints logs in only once, and its token is not kept', async () => {
  const { url } = await cluster.json<{ url: string }>(0, ['ui']);
  await page.goto(url);
  await page.getByRole('heading', { name: 'Getting started' }).waitFor();
  expect(page.url()).toBe(`https://${cluster.bed.host(0).ip}:8443/ui/`);
  const again = await openPage(browser);
  await again.page.goto(url);
  await again.page.getByRole('alert').filter({ hasText: 'trellis ui' }).waitFor();
});

it('a project created with three form fields runs, and its page opens', async () => {
  for (const name of ['Deploy a project', 'Docker image'])
    await page.getByRole('link', { name }).click();
  await page.getByLabel('Name', { exact: true }).fill('site');
  await page.getByLabel('Image', { exact: true }).fill('demo/site:1');
  await page.getByLabel('Port', { exact: true }).fill('8080:80');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click({ timeout: 30_000 });
  await page.getByRole('heading', { name: /Projects \/ site/ }).waitFor({ timeout: 60_000 });
  await page.getByText('1 of 1 running').waitFor({ timeout: 60_000 });
});

it('an invited host is shown while it joins', async () => {
  await navigate(page, 'Hosts', 'Invite host');
  await page.getByRole('button', { name: 'Create join command' }).click();
  const line = await page.locator('pre.line').textContent({ timeout: 30_000 });
  await page.getByText('Waiting for the new host').waitFor();
  const joined = second.exec(['sh', '-c', line ?? ''], { timeoutMs: 240_000 });
  await page.getByText(/h2.* is ready/).waitFor({ timeout: 240_000 });
  expect((await joined).code).toBe(0);
}, 300_000);

it('the overview shows the log line that explains why a service is failing', async () => {
  const file = `apiVersion: trellis/v1
services:
  mail:
    role: site
    image: demo/site:1
    command: [sh, -c, "echo smtp: cannot bind port 25; exit 1"]
`;
  const role = (await cluster.json<{ role: string }[]>(0, ['service', 'ls']))[0]?.role ?? '';
  await cluster.mustApply(0, file.replace('role: site', `role: ${role}`), ['--source', 'mail']);
  await page.getByRole('navigation').getByRole('link', { name: 'Overview' }).click();
  const needed = page.getByRole('region', { name: /Needs attention/ });
  await needed.getByText('smtp: cannot bind port 25').first().waitFor({ timeout: 60_000 });
});

it('the web UI logged no error', () => {
  expect(watched.errors).toEqual([]);
});
