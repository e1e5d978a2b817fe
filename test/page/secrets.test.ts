/** Tests managing secrets in the web UI, and that their values stay out of the browser's storage and URLs. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launch, pageOf, rowOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const options = { hostCount: 3, roles: ['web'], startWallMs: Date.now() - 60_000 };
  [world, browser] = await Promise.all([PageWorld.make('shop', options), launch()]);
  world.addOperator('vera', [{ right: 'viewer' }]);
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    secrets: { stripe: { volatile: true, description: hostile }, session: { generate: 16 } },
    services: { pay: { role: 'web', image: 'demo/pay:1', secrets: ['stripe', 'session'] } },
  });
  await world.call('desired/apply', { text, source: 'pay.yaml' });
  world.pass(5_000);
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

function valueOf(name: string): Buffer | undefined {
  const version = world.host(0).node.envView().secrets.get(name)?.version;
  const value = world.vault.values.get(version ?? '');
  return value === undefined ? undefined : Buffer.from(value);
}

/** Confirms the open plan after it has shown the given text. */
async function confirm(page: Page, shown: string, name: string): Promise<void> {
  const dialog = page.getByRole('dialog');
  await dialog.locator('.plan').getByText(shown).first().waitFor();
  await dialog.getByRole('button', { name, exact: true }).click();
  await dialog.waitFor({ state: 'detached' });
}

test('starts a waiting service with a typed value, which the browser does not keep', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const urls: string[] = [];
  page.on('request', (request) => urls.push(request.url()));
  await page.setViewportSize({ width: 360, height: 800 });
  await go('services/pay');
  await page.locator('.state').getByText('Waiting for secrets').waitFor();
  await page.getByText('trellis secret put stripe').first().waitFor();
  await page.locator('main').getByRole('link', { name: 'Secrets' }).click();
  await rowOf(page, 'stripe').filter({ hasText: hostile }).getByText('No value').waitFor();
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(360);
  await page.getByRole('button', { name: 'Set stripe' }).click();
  const field = page.getByRole('textbox', { name: 'Value' });
  await field.fill('hunter2ä\n');
  expect(
    await page.evaluate("getComputedStyle(document.querySelector('textarea')).webkitTextSecurity"),
  ).toBe('disc');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await page.getByText('Trellis dropped the final line feed.').waitFor();
  expect(await page.content()).not.toContain('hunter2');
  await confirm(page, 'secret stripe', 'Set value');
  expect(String(valueOf('stripe'))).toBe('hunter2ä');
  await rowOf(page, 'stripe').getByText('Stored').waitFor();
  await page.getByRole('button', { name: 'Set stripe' }).click();
  expect(await field.inputValue()).toBe('');
  const stored = await page.evaluate(
    'JSON.stringify([localStorage, sessionStorage, history.state])',
  );
  expect([stored, await page.content(), page.url(), ...urls].join()).not.toMatch(
    /hunter2|aHVudGVy/,
  );
  await go('services/pay');
  await page.locator('.state').getByText('Running', { exact: true }).waitFor();
  expect(errors).toEqual([]);
});

test('adds a secret from a file, refuses a large file, and removes the secret', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('secrets');
  await page.getByRole('button', { name: 'Add secret' }).click();
  await page.getByRole('textbox', { name: 'Name' }).fill('tls-key');
  const choose = async (buffer: Buffer): Promise<void> => {
    const file = { name: 'key', mimeType: 'application/octet-stream', buffer };
    await page.getByLabel('Or read it from a file').setInputFiles(file);
    await page.getByRole('button', { name: 'Show plan' }).click();
  };
  await choose(Buffer.alloc(65_537));
  await page.getByText('the limit is 64 kB').waitFor();
  const key = Buffer.of(0, 0xff, 0x80, 0x0d, 0x0a);
  await choose(key);
  await confirm(page, 'secret tls-key', 'Set value');
  expect(valueOf('tls-key')).toEqual(key);
  await page.getByRole('button', { name: 'Remove tls-key' }).click();
  await confirm(page, 'is removed', 'Remove');
  await rowOf(page, 'tls-key').waitFor({ state: 'detached' });
  expect(errors).toEqual([]);
});

test('renews a generated secret and rolls it back', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const first = valueOf('session');
  await go('secrets');
  await page.getByRole('button', { name: 'Renew session' }).click();
  await confirm(page, 'secret session', 'Renew');
  expect(valueOf('session')).not.toEqual(first);
  await page.getByRole('button', { name: 'Roll back session' }).click();
  await confirm(page, 'secret session', 'Roll back');
  expect(valueOf('session')).toEqual(first);
  expect(errors).toEqual([]);
});

test('shows a viewer the secrets and a closed vault, but no buttons', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base }, { operator: 'vera' });
  world.vault.setClosed(true);
  await go('secrets');
  await rowOf(page, 'session').waitFor();
  const vault = page.getByRole('region', { name: 'Vault' });
  await vault.getByText('trellis login').waitFor();
  await rowOf(vault, 'h2').getByText('Closed').waitFor();
  await page.getByRole('button', { name: 'Add secret' }).waitFor({ state: 'detached' });
  expect(await page.locator('main').getByRole('button').count()).toBe(0);
  expect(errors).toEqual([]);
});
