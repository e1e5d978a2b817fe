/** Tests removing a host that has the only copy of some data in the web UI. */
import { expect, onTestFinished, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';
import { storageTopic } from '../../crdt/facts/storage-fact.ts';

test('the removal dialog names a sole copy, and abandons it only after a second review', async () => {
  const options = { hostCount: 3, roles: ['web'], startWallMs: Date.now() };
  const [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  onTestFinished(() => browser.close().then(() => world.stop()));
  const left = [{ storage: 'gone', path: '/srv/<b>old</b>' }];
  publishPartial(world.host(1).node, storageTopic, { v: 1, storage: [], left });
  world.pass(3_000);
  const { page, go } = await pageOf(browser, { world, base: await world.open() });
  await go('hosts/h2');
  await page.getByLabel('More actions for h2').click();
  await page.getByText('Drain and remove…').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('has the only copy of the files kept in /srv/<b>old</b>').waitFor();
  await dialog.getByRole('button', { name: 'Review the data loss…' }).click();
  await dialog.getByText('takes with it the only copy of the files kept in').waitFor();
  const confirm = dialog.getByRole('button', { name: 'Abandon the data and remove h2' });
  expect(await confirm.isDisabled()).toBe(true);
});
