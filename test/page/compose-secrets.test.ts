/** Tests that the passwords of a Compose project leave the browser only as secrets. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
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

const project = `name: shop
services:
  db:
    image: demo/db:1
    environment:
      DB_PASSWORD: zq-one
      LICENSE: zq-two
    secrets: [pin]
secrets:
  pin:
    content: zq-three
`;

test('keeps the values of a pasted project out of its plan, its draft and the converted file', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  await page.getByLabel('File', { exact: true }).fill(project);
  await page.getByText('Options: role').click();
  await page.getByRole('textbox', { name: 'Store as secrets' }).fill('LICENSE');
  const request = page.waitForRequest('**/api/v1/desired/apply');
  await page.getByRole('button', { name: 'Show plan' }).click();
  const { secrets, ...others } = (await request).postDataJSON() as { secrets: object };
  expect(secrets).toEqual({
    'shop.db.DB_PASSWORD': btoa('zq-one'),
    'shop.db.LICENSE': btoa('zq-two'),
    'shop.pin': btoa('zq-three'),
  });
  await page.getByRole('table', { name: 'Data' }).getByText('volumes declared by images').waitFor();
  await page.getByText('Differences from Docker Compose').waitFor();
  await page.getByText('Secrets, images and replication').click();
  await page.getByText('Secret shop.db.LICENSE will get a new value').waitFor();
  const plan = await page.getByRole('region', { name: 'Plan', exact: true }).first().textContent();
  const drafts = await page.evaluate('JSON.stringify(sessionStorage)');
  expect(drafts).toContain('demo/db:1');
  expect(JSON.stringify([others, plan, drafts, page.url()])).not.toContain('zq-');
});

test('stores a password that is added in the editor as a secret, and remembers which one stays readable', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  const text =
    'name: blog\nservices:\n  db: { image: demo/db:1, environment: { PASSWORD: zq-one } }\n';
  await page.getByLabel('File', { exact: true }).fill(text);
  await page.getByText('Options: role').click();
  await page.getByRole('textbox', { name: 'Keep readable' }).fill('PASSWORD');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByText('blog-db').first().waitFor();
  await go('projects/blog/edit');
  const editor = page.getByLabel('Compose file of blog');
  const before = await editorText(editor);
  await editor.fill(
    before.replace('PASSWORD: zq-one', 'PASSWORD: zq-one\n      API_TOKEN: zq-two'),
  );
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByText('Secrets, images and replication').click();
  await page.getByText('Secret blog.db.API_TOKEN will get a new value').waitFor();
  expect(await page.getByText('Secret blog.db.PASSWORD').count()).toBe(0);
});

test('the editor asks before it renames a volume that has data', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  const text =
    'name: wiki\nservices:\n  db: { image: demo/db:1, volumes: [pages:/db] }\nvolumes: { pages: }\n';
  await page.getByLabel('File', { exact: true }).fill(text);
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click();
  await page.getByText('wiki-db').first().waitFor();
  await go('projects/wiki/edit');
  const editor = page.getByLabel('Compose file of wiki');
  await editor.fill((await editorText(editor)).replaceAll('pages', 'articles'));
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByRole('button', { name: /^Apply/ }).click();
  const mounts = () => JSON.stringify(world.host(0).node.envView().services.get('wiki-db')?.mounts);
  const question = page.getByRole('dialog', { name: 'This changes existing data' });
  await question.getByText('volumes/pages').first().waitFor();
  expect(mounts()).toContain('pages');
  await question.getByRole('button', { name: 'Deploy anyway' }).click();
  await expect.poll(mounts).toContain('articles');
});
