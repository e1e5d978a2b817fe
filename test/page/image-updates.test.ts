/** Tests when the Image updates card asks a registry. Simulated engines answer that they have none. */
import { expect, onTestFinished, test } from 'vitest';
import { launch, pageOf } from './browser.ts';
import { projectWorld } from './with-project.ts';

test('with updates.check off, the Automation tab waits for "Check now"', async () => {
  const [world, browser] = await Promise.all([projectWorld(), launch()]);
  onTestFinished(async () => {
    await browser.close();
    await world.stop();
  });
  await world.call('env/set', { key: 'updates.check', value: 'off' });
  const { page, go } = await pageOf(browser, { world, base: await world.open() });
  await go('projects/notes/settings');
  const card = page.getByRole('region', { name: 'Image updates' });
  await card.getByRole('button', { name: 'Automatic…' }).waitFor();
  expect(await card.textContent()).toContain('Not checked: updates.check is off');
  await card.getByRole('button', { name: 'Check now' }).click();
  await expect.poll(() => card.textContent()).toContain('This engine has no registry');
});
