/** Tests how the web UI shows rollouts, drains and jobs in progress, and the actions that it offers for them. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { ServiceRow } from '../../daemon/answers/service.ts';
import { runNumber } from '../../daemon/exclusive/jobs/runs.ts';
import { eventually } from '../await.ts';
import { launch, pageOf, rowOf } from './browser.ts';
import { changingWorld, farWindow, publishRuns } from './changing.ts';
import type { PageWorld } from './world.ts';
import type { HistoryRow } from '../../daemon/answers/history.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([changingWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});
afterEach(async () => {
  for (const context of browser.contexts()) await context.close();
});

async function at(path: string): Promise<Page> {
  const { page, go } = await pageOf(browser, { world, base });
  await go(path);
  return page;
}

const imageOf = async (service: string): Promise<string | undefined> =>
  (await world.call<readonly ServiceRow[]>('service/ls')).find(({ name }) => name === service)
    ?.image;

/** Runs an action through its confirmation dialog, and waits for the Undo button. */
async function confirm(page: Page, word: string): Promise<void> {
  await page.locator('main').getByRole('button', { name: word }).click();
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').waitFor();
  await dialog.getByRole('button', { name: word, disabled: false }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.getByRole('status').getByRole('button', { name: 'Undo' }).waitFor();
}

test('shows a rollout instance by instance, and rolls it back after it completes', async () => {
  const page = await at('services/site');
  const change = page.getByRole('region', { name: 'Rollout from :1 to :2 is in progress' });
  await rowOf(change, 'site-1').getByText('Updating').waitFor();
  await rowOf(change, 'site-2').getByText('Pending').waitFor();
  world.behaviors.delete('site-1');
  await page.getByText('All 3 instances are running :2.').waitFor({ timeout: 30_000 });
  expect(await change.count()).toBe(0);
  // A version becomes a rollback target only after its monitoring period has ended.
  world.pass(60_000);
  await confirm(page, 'Roll back to :1');
  await page.getByText('All 3 instances are running :1.').waitFor({ timeout: 30_000 });
  expect(await imageOf('site')).toBe('demo/site:1');
});

test('shows where and why a rollout is stalled, and rolls it back', async () => {
  const page = await at('services/shop');
  const change = page.getByRole('region', { name: 'Rollout from :4 to :5 is stalled' });
  await rowOf(change, 'Failed')
    .getByText(/^:5 did not become ready: its program ended/)
    .waitFor();
  await confirm(page, 'Roll back to :4');
  await change.waitFor({ state: 'detached' });
  expect(await imageOf('shop')).toBe('demo/shop:4');
});

test('keeps the previous version after an automatic rollback', async () => {
  const page = await at('services');
  await rowOf(page, 'api')
    .getByText(/api was rolled back to :1: :2 did not become ready on h\d/)
    .waitFor();
  await page.getByRole('link', { name: 'api', exact: true }).click();
  const change = page.getByRole('region', { name: 'Automatically rolled back to :1' });
  await change.waitFor();
  await confirm(page, 'Keep :1');
  await change.waitFor({ state: 'detached' });
  expect(await imageOf('api')).toBe('demo/api:1');
});

test('moves a service off a drained host without waiting for its maintenance window', async () => {
  const page = await at('hosts/h4');
  const drained = page.getByRole('region', { name: 'Drained' });
  await drained.getByRole('heading', { name: 'Partly drained' }).waitFor();
  await drained.getByText('until it reboots').waitFor();
  await rowOf(drained, 'ledger-0')
    .getByText(/\w+ 02:00 UTC/)
    .waitFor();
  await confirm(page, 'Move now');
  await page.getByText('No instances.').waitFor({ timeout: 30_000 });
});

test("acknowledges a reboot on the host's page, and undoes that", async () => {
  const page = await at('hosts/h2');
  const note = page.getByRole('region', { name: 'Rebooted' });
  await note.getByText('without a clean shutdown').waitFor();
  await note.getByRole('button', { name: 'Acknowledge' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('acknowledge 1 reboot of h2').waitFor();
  await dialog.getByRole('button', { name: 'Acknowledge', disabled: false }).click();
  await note.waitFor({ state: 'detached' });
  const [last] = await world.call<readonly HistoryRow[]>('history/ls');
  expect(last?.message).toBe('acknowledge host h2');
  await world.call('history/undo', { hash: last?.hash });
  await note.waitFor();
});

test('shows the run history of a job, and runs it on request', async () => {
  const page = await at('services/backup');
  const runs = page.getByRole('region', { name: 'Job runs' });
  await runs.getByText('exit code 3').waitFor();
  await runs.getByText('your local time').waitFor();
  await runs.getByRole('button', { name: 'Run now' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Run backup' }).click();
  const { node } = world.host(1);
  const asked = (): number | undefined => node.envView().services.get('backup')?.runAsked;
  const second = await eventually(asked, { withinMs: 10_000, what: 'the run that was asked for' });
  publishRuns(world, 'backup', [{ number: runNumber(second, true), state: 'running' }]);
  await page.getByRole('status').filter({ hasText: 'Started backup' }).waitFor();
  await runs.getByText('running').waitFor();
});

const apply = (services: object): Promise<unknown> =>
  world.call('desired/apply', {
    text: JSON.stringify({ apiVersion: 'trellis/v1', services }),
    noPush: true,
  });

test('warns about downtime before updating a service outside its maintenance window', async () => {
  const window = farWindow(Date.now());
  await apply({
    vault: { role: 'web', image: 'demo/db:7', window, update: { order: 'stop-first' } },
  });
  world.pass(20_000);
  await world.call('service/update', { service: 'vault', variables: { A: '1' } });
  const page = await at('services/vault');
  const change = page.getByRole('region', { name: 'Rollout of env A is waiting' });
  await change.getByRole('button', { name: 'Update now' }).click();
  const plan = page.getByRole('dialog').locator('.plan');
  await plan
    .getByText(/vault-0 on h\d will be replaced now \(env A\)\. vault will be unavailable/)
    .waitFor();
  expect(await plan.innerText()).not.toContain('No instances will be started');
});

test('updates the rollback target if the service changes while the dialog is open', async () => {
  const page = await at('services/wiki');
  const update = async (tag: string): Promise<void> => {
    await apply({ wiki: { role: 'web', image: `demo/wiki${tag}` } });
    world.pass(60_000);
    await page.getByText(`The instance is running ${tag}.`).waitFor({ timeout: 30_000 });
  };
  await update(':6');
  await page.getByRole('button', { name: 'Roll back to :5' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').waitFor();
  await update(':7');
  await dialog.getByRole('button', { name: 'Roll back to :5' }).click();
  await dialog.getByRole('button', { name: 'Roll back to :6' }).waitFor();
  await dialog.getByText('Roll back wiki to :6').waitFor();
});

test('shows a job that has not run yet as on standby', async () => {
  await apply({ yearly: { role: 'web', image: 'demo/backup:1', run: '@yearly' } });
  world.pass(20_000);
  const page = await at('services');
  await rowOf(page, 'yearly').filter({ hasText: 'has not run yet' }).getByText('Standby').waitFor();
});

test('removes a recommendation from the list after it is applied', async () => {
  await apply({ wide: { role: 'web', image: 'demo/site:1', count: { perRole: 3 } } });
  for (const command of ['host/drain', 'host/undrain']) {
    await world.call(command, { host: 'h3' });
    world.pass(60_000);
  }
  const page = await at('changes');
  await page.getByRole('button', { name: 'Get recommendations' }).click();
  const button = page.getByRole('button', { name: 'Show plan: Rebalance instances' });
  await button.click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Apply \d/ })
    .click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Refresh', disabled: false }).waitFor();
  expect(await button.count()).toBe(0);
});
