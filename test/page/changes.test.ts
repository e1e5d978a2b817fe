/** Tests how the web UI shows rollouts, drains and jobs in progress, and the actions that it offers for them. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { ServiceRow } from '../../daemon/operations/services/service-answers.ts';
import { runNumber } from '../../daemon/jobs/runs.ts';
import { eventually } from '../await.ts';
import { launch, pageOf } from './browser.ts';
import { changingWorld, farWindow, tellRuns } from './changing.ts';
import type { PageWorld } from './world.ts';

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
async function agree(page: Page, word: string): Promise<void> {
  await page.locator('main').getByRole('button', { name: word }).click();
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').waitFor();
  await dialog.getByRole('button', { name: word, disabled: false }).click();
  await dialog.waitFor({ state: 'detached' });
  await page.getByRole('status').getByRole('button', { name: 'Undo' }).waitFor();
}

test('shows a rollout instance by instance, and rolls it back after it completes', async () => {
  const page = await at('services/site');
  const change = page.getByRole('region', { name: 'Changes from :1 to :2' });
  await change.getByText('runs :1, and is replaced now').waitFor();
  await change.getByText('runs :1 until its turn comes').waitFor();
  world.fates.delete('site-1');
  await page.getByText('All 3 instances run :2.').waitFor({ timeout: 30_000 });
  expect(await change.count()).toBe(0);
  // A version becomes a rollback target only after its monitoring period has ended.
  world.pass(60_000);
  await agree(page, 'Go back to :1');
  await page.getByText('All 3 instances run :1.').waitFor({ timeout: 30_000 });
  expect(await imageOf('site')).toBe('demo/site:1');
});

test('shows where and why a rollout is stalled, and rolls it back', async () => {
  const page = await at('services/shop');
  const change = page.getByRole('region', { name: 'Stands still between :4 and :5' });
  await change.getByText(/^shop-\d on h\d runs :4; :5 did not serve: its program ended/).waitFor();
  await agree(page, 'Go back to :4');
  await change.waitFor({ state: 'detached' });
  expect(await imageOf('shop')).toBe('demo/shop:4');
});

test('keeps the previous version after an automatic rollback', async () => {
  const page = await at('services');
  await page.getByText(/api is back on :1: :2 did not serve on h\d/).waitFor();
  await page.getByRole('link', { name: 'api', exact: true }).click();
  const change = page.getByRole('region', { name: 'Back on :1 by itself' });
  await change.waitFor();
  await agree(page, 'Keep :1');
  await change.waitFor({ state: 'detached' });
  expect(await imageOf('api')).toBe('demo/api:1');
});

test('moves a service off a drained host without waiting for its maintenance window', async () => {
  const page = await at('hosts/h4');
  const drained = page.getByRole('region', { name: 'Drained' });
  await drained.getByText('until it has started again').waitFor();
  await drained.getByText(/ledger-0 waits for \w+ 02:00 UTC/).waitFor();
  await agree(page, 'Move it now');
  await page.getByText('Nothing.').waitFor({ timeout: 30_000 });
});

test('shows the run history of a job, and runs it on request', async () => {
  const page = await at('services/backup');
  const runs = page.getByRole('region', { name: 'Runs' });
  await runs.getByText('exit code 3').waitFor();
  await runs.getByText('by this browser’s clock').waitFor();
  await runs.getByRole('button', { name: 'Run now' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Run backup' }).click();
  const { node } = world.host(1);
  const asked = (): number | undefined => node.envView().services.get('backup')?.runAsked;
  const second = await eventually(asked, { withinMs: 10_000, what: 'the run that was asked for' });
  tellRuns(world, 'backup', [{ number: runNumber(second, true), state: 'running' }]);
  await page.getByRole('status').filter({ hasText: 'backup has begun to run' }).waitFor();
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
  const change = page.getByRole('region', { name: 'The change of env A waits' });
  await change.getByRole('button', { name: 'Do not wait' }).click();
  const plan = page.getByRole('dialog').locator('.plan');
  await plan.getByText(/vault-0 on h\d is replaced now \(env A\)\. vault is away/).waitFor();
  expect(await plan.innerText()).not.toContain('Nothing starts');
});

test('updates the rollback target if the service changes while the dialog is open', async () => {
  const page = await at('services/wiki');
  const update = async (tag: string): Promise<void> => {
    await apply({ wiki: { role: 'web', image: `demo/wiki${tag}` } });
    world.pass(60_000);
    await page.getByText(`Its instance runs ${tag}.`).waitFor({ timeout: 30_000 });
  };
  await update(':6');
  await page.getByRole('button', { name: 'Go back to :5' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').waitFor();
  await update(':7');
  await dialog.getByRole('button', { name: 'Go back to :5' }).click();
  await dialog.getByRole('button', { name: 'Go back to :6' }).waitFor();
  await dialog.getByText('Take wiki back to :6').waitFor();
});

test('shows a job that has not run yet as on standby', async () => {
  await apply({ yearly: { role: 'web', image: 'demo/backup:1', run: '@yearly' } });
  world.pass(20_000);
  const page = await at('services');
  await page.getByText('stands by · yearly has not run yet').waitFor();
});

test('removes a recommendation from the list after it is applied', async () => {
  await apply({ wide: { role: 'web', image: 'demo/site:1', count: { perRole: 3 } } });
  for (const command of ['host/drain', 'host/undrain']) {
    await world.call(command, { host: 'h3' });
    world.pass(60_000);
  }
  const page = await at('changes');
  await page.getByRole('button', { name: 'Look for some' }).click();
  const button = page.getByRole('button', { name: 'Show plan: Spread instances again' });
  await button.click();
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Apply \d/ })
    .click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Look again', disabled: false }).waitFor();
  expect(await button.count()).toBe(0);
});
