/**
 * Tests the web UI during host failures and network partitions: which host it connects to, what that host knows, and
 * that no form input is lost.
 */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { browserOn, openPage, navigate } from '../testbed/browser.ts';
import type { WatchedPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';

let cluster: TestCluster;
/** A machine on the network that is not part of the cluster. */
let laptop: LocalHost;
const browsers: Browser[] = [];
const watched: WatchedPage[] = [];

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: false });
  laptop = await cluster.bed.grow({ engine: false, hasTrellis: false });
}, 180_000);
afterAll(async () => {
  for (const browser of browsers) await browser.close();
  await cluster?.destroy();
});

/** Opens a browser on the machine `from` that trusts the certificates of the hosts in `trusted`. */
async function sitAt(from: LocalHost, trusted: readonly number[]): Promise<Page> {
  const hosts = trusted.map((index) => cluster.bed.host(index));
  const browser = await browserOn(cluster.bed, from, hosts);
  browsers.push(browser);
  const one = await openPage(browser);
  watched.push(one);
  return one.page;
}

const addressOf = (index: number, path = ''): string =>
  `https://${cluster.bed.host(index).ip}:8443/ui/${path}`;

async function logIn(page: Page): Promise<void> {
  await page.getByLabel('Passphrase').fill(cluster.passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
}

it('a browser accepts only the certificate of the host that it trusts', async () => {
  const page = await sitAt(laptop, [0]);
  await page.goto(addressOf(0));
  await expect(page.goto(addressOf(1))).rejects.toThrow(/ERR_CERT/);
});

it('a host that loses power produces one finding within seconds, and the Hosts page shows it', async () => {
  const page = await sitAt(laptop, [0]);
  await page.goto(addressOf(0));
  await logIn(page);
  await page.getByText('3 of 3 hosts reachable').waitFor();
  await cluster.bed.host(2).powerCut();
  await page.getByText('2 of 3 hosts reachable').waitFor({ timeout: 15_000 });
  const findings = page.getByRole('region', { name: /Needs attention/ }).getByRole('row');
  await findings.filter({ hasText: 'h3' }).first().waitFor({ timeout: 15_000 });
  expect(await findings.filter({ hasText: 'h3' }).count()).toBe(1);
  await navigate(page, 'Hosts');
  await page.getByRole('heading', { name: 'Hosts', level: 1 }).waitFor();
  const row = page.getByRole('row').filter({ has: page.getByRole('link', { name: 'h3' }) });
  await row.filter({ hasText: /Offline\s*Last seen/ }).waitFor();
  await cluster.powerOn(2);
  await row.getByText('Online', { exact: true }).waitFor({ timeout: 60_000 });
});

it('when the serving host dies, the web UI offers another host and keeps a half-filled form', async () => {
  const page = await sitAt(laptop, [0, 1]);
  await page.goto(addressOf(0, 'hosts/invite'));
  await logIn(page);
  await page.getByLabel('Roles', { exact: true }).fill('web, cache');
  await cluster.bed.host(0).powerCut();
  await page.getByText('h1 is not responding').waitFor({ timeout: 30_000 });
  expect(await page.getByLabel('Roles', { exact: true }).inputValue()).toBe('web, cache');
  page.once('dialog', (dialog) => void dialog.accept());
  await page.getByRole('link', { name: 'Open h2' }).click();
  await page.waitForURL(addressOf(1, 'hosts/invite'));
  await logIn(page);
  await page.getByText('Connected to h2').waitFor();
  expect(await page.getByLabel('Roles', { exact: true }).inputValue()).toBe('web, cache');
  // Form values that were passed in the URL are removed from it.
  expect(page.url()).not.toContain('cache');
  await cluster.powerOn(0);
  await cluster.waitReady(3);
});

it('an expired session loses no form input, and entering the passphrase restores it', async () => {
  const page = await sitAt(laptop, [1]);
  await page.goto(addressOf(1, 'hosts/invite'));
  await logIn(page);
  await page.getByLabel('Roles', { exact: true }).fill('mail');
  await cluster.login(1);
  await cluster.json(1, ['logout', '--all']);
  await page.getByRole('heading', { name: 'Session ended' }).waitFor({ timeout: 15_000 });
  await logIn(page);
  await page.getByRole('heading', { name: 'Session ended' }).waitFor({ state: 'detached' });
  expect(await page.getByLabel('Roles', { exact: true }).inputValue()).toBe('mail');
});

it('both sides report a partition and accept changes, and one click resolves the conflict afterwards', async () => {
  const left = await sitAt(cluster.bed.host(0), [0]);
  const right = await sitAt(cluster.bed.host(1), [1]);
  await left.goto(addressOf(0));
  await right.goto(addressOf(1));
  for (const page of [left, right]) await logIn(page);
  await cluster.bed.switch.partition([[0], [1, 2]]);
  await left.getByText('No quorum on h1 (1 of 3 hosts reachable)').waitFor({ timeout: 30_000 });
  await right.getByText('2 of 3 hosts reachable · Quorum OK').waitFor({ timeout: 30_000 });
  for (const index of [0, 1]) await cluster.login(index);
  await cluster.json(0, ['host', 'set', 'h3', 'dc=east']);
  await cluster.json(1, ['host', 'set', 'h3', 'dc=west']);
  await cluster.bed.switch.partition([]);
  await cluster.bed.switch.healAll();
  await left.getByText('3 of 3 hosts reachable').waitFor({ timeout: 60_000 });

  await navigate(left, 'Activity', 'Plan');
  const conflict = left.getByRole('region', { name: /Conflict: host h3/ });
  await conflict.getByRole('button', { name: /^Use/ }).click({ timeout: 30_000 });
  await left.getByRole('dialog').getByRole('button', { name: /^Use/ }).click();
  await conflict.waitFor({ state: 'detached', timeout: 15_000 });
  await eventually(
    async () => (await cluster.json<unknown[]>(1, ['conflicts', 'ls'])).length === 0,
    {
      withinMs: 15_000,
      what: 'the conflict is resolved on the other side',
    },
  );
});

it('no page logged an error', () => {
  expect(watched.flatMap(({ errors }) => errors)).toEqual([]);
});
