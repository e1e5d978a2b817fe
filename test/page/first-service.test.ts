/** Tests adding the first service to a new cluster and managing it right away. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { editorText, launch, pageOf } from './browser.ts';
import { emptyWorld } from './empty.ts';
import type { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([emptyWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

test('fills in the form from pasted text', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=image');
  const paste = async (label: string, text: string): Promise<void> => {
    await page.getByLabel(label, { exact: true }).focus();
    await page.evaluate(`(() => {
      const clipboardData = new DataTransfer();
      clipboardData.setData('text', ${JSON.stringify(text)});
      const event = { clipboardData, bubbles: true, cancelable: true };
      document.activeElement.dispatchEvent(new ClipboardEvent('paste', event));
    })()`);
  };
  await paste('Image', 'docker run -d --name wiki -p 8080:80 -e A=1 demo/wiki:5');
  const valueOf = (label: string): Promise<string> =>
    page.getByLabel(label, { exact: true }).inputValue();
  await eventually(async () => (await valueOf('Name')) === 'wiki', { withinMs: 5_000 });
  expect([await valueOf('Image'), await valueOf('Port')]).toEqual(['demo/wiki:5', '8080:80']);
  await page.getByLabel('Environment', { exact: true }).waitFor();
  await paste('Environment', 'environment:\n  - B=two words');
  await eventually(async () => (await valueOf('Environment')) === 'A=1\nB=two words', {
    withinMs: 5_000,
  });
});

test('focuses the Project field when a Compose file has no project name', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  await page.getByLabel('File', { exact: true }).fill('services:\n  app: { image: demo/app:1 }\n');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByText('“Project”').waitFor();
  const focused = page.locator(':focus');
  await eventually(async () => (await focused.getAttribute('data-field')) === 'Project', {
    withinMs: 5_000,
  });
  await page.keyboard.type('shop');
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: /^Apply/ }).waitFor();
  expect(await focused.getAttribute('data-field')).toBe('Project');
});

test('allows scaling the first service even if the first request for its details fails', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  let asked = 0;
  await page.route('**/api/v1/service/show', (route) =>
    ++asked === 1 ? route.abort() : route.continue(),
  );
  await go('services/new?by=image');
  await page.getByLabel('Name', { exact: true }).fill('site');
  await page.getByLabel('Image', { exact: true }).fill('demo/site:1');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByRole('link', { name: 'site-app', exact: true }).click();
  await page.getByRole('button', { name: 'Scale', disabled: false }).click();
  await page.getByRole('dialog', { name: 'Scale site-app' }).waitFor();
  expect(asked).toBeGreaterThan(1);
});

test('edits a project as a Compose file and changes only the edited field', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  const file =
    'name: notes\nservices:\n  app: { image: "demo/app:1", volumes: ["data:/data"] }\n  db: { image: "demo/db:1", environment: { A: "$$x" } }\nvolumes: { data: }\n';
  await page.getByLabel('File', { exact: true }).fill(file);
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByText('notes-app').first().waitFor();
  await go('services/notes-db');
  await page.getByRole('link', { name: 'Edit', exact: true }).click();
  const text = page.getByLabel('Compose file of notes');
  const before = await editorText(text);
  expect(before).toContain('A: $$x');
  await text.fill(before.replace('demo/db:1', 'demo/db:2'));
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByText('1 changed field').waitFor();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByText('Updated notes').waitFor();
  await go('projects/notes/edit');
  await eventually(async () => (await editorText(text)).includes('demo/db:2'), {
    withinMs: 5_000,
  });
});

test('lists the users of a project, and names them before it stops', async () => {
  const { role } = world.host(0).node.envView().services.get('notes-db')!;
  const report = { role, image: 'demo/db:1', dependsOn: ['notes-db'] };
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services: { report } });
  await world.call('desired/apply', { text, source: 'reports.yaml', noPush: true });
  const { page, go } = await pageOf(browser, { world, base });
  await go('projects/notes');
  await page.getByRole('row', { name: 'reports.yaml Uses this project from report' }).waitFor();
  await page.getByLabel('Actions for project notes').click();
  await page.getByRole('button', { name: 'Stop all' }).click();
  await page
    .getByText(/\(report\) will keep running, but can no longer reach .*notes-db/)
    .waitFor();
});
