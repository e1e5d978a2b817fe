/** Tests that form input, filters and collapsed sections survive live updates and an expired session. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DisplayAnswer } from '../../daemon/answers/cluster.ts';
import { editorText, launch, pageOf } from './browser.ts';
import { passphrase } from './create-cluster.ts';
import { smallWorld } from './small.ts';
import type { PageWorld } from './world.ts';

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  [world, browser] = await Promise.all([smallWorld(), launch()]);
  base = await world.open();
});
afterAll(async () => {
  await browser?.close();
  await world?.stop();
});

/** The time for a change to reach the other hosts and for the live stream to be ready to send again. */
const propagationMs = 600;

/** Triggers live updates, and waits for each one to appear on the page before triggering the next. */
async function refresh(page: Page, times: number): Promise<void> {
  const plannedAction = world.behaviors.get('mail-1');
  for (let restarts = 1_000; restarts < 1_000 + times; restarts++) {
    const lastEnd = { atMs: 0, exitCode: 1, text: 'exit code 1' };
    world.behaviors.set('mail-1', {
      ...plannedAction,
      say: () => ({ state: 'exited', restarts, lastEnd }),
    });
    for (const engine of world.sim.engines) engine.listener?.();
    world.pass(propagationMs);
    await page.getByText(`${restarts} times`).first().waitFor({ state: 'attached' });
  }
}

const place = `JSON.stringify([scrollY, document.activeElement.ariaLabel, document.activeElement.selectionStart])`;

// A slow daemon sends an update only every 0.8 s, so 100 of them take almost all of the default timeout.
test('preserves the filter, collapsed projects, scroll position and focus across 100 updates', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await page.setViewportSize({ width: 1_000, height: 360 });
  await go('services');
  const folded = page.locator('details.card').last();
  await folded.locator('summary').first().click();
  const find = page.getByLabel('Filter services');
  await find.fill('demo');
  await find.fill('');
  await find.press('ArrowLeft');
  await page.evaluate('scrollTo(0, 120)');
  const before = await page.evaluate(place);
  expect(before).toMatch(/^\[120,"Filter services"/);
  await refresh(page, 100);
  expect(await page.evaluate(place)).toBe(before);
  expect(await folded.getAttribute('open')).toBeNull();
  await find.fill('mail');
  await refresh(page, 3);
  await expect.poll(() => page.locator('.service-row').count()).toBe(1);
  expect(page.url()).toContain('find=mail');
}, 240_000);

test('preserves form input across an expired session and a reload', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  const text = 'services:\n  shelf:\n    image: demo/shelf:1\n';
  const isTyped = async (): Promise<unknown> => [
    await editorText(page.getByLabel('File', { exact: true })),
    await page.getByRole('textbox', { name: 'Project' }).inputValue(),
    await page.getByLabel(/^Start empty/).isChecked(),
  ];
  await page.getByLabel('File', { exact: true }).fill(text);
  await page.getByText('Options: role, initial host').click();
  await page.getByRole('textbox', { name: 'Project' }).fill('library');
  await page.getByLabel(/^Start empty/).check();
  const typed = [text, 'library', true];
  expect(await isTyped()).toEqual(typed);
  world.endLogins();
  await page.getByText('Session ended').waitFor();
  expect(await isTyped()).toEqual(typed);
  await page.getByLabel('Operator').fill('anna');
  await page.getByLabel('Passphrase').fill(passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText('Session ended').waitFor({ state: 'detached' });
  expect(await isTyped()).toEqual(typed);
  await page.reload();
  await page.getByText('Options: role, initial host').click();
  expect(await isTyped()).toEqual(typed);
});

test('clears all form input on logout, including the copy in memory', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('services/new?by=file');
  const file = page.getByLabel('File', { exact: true });
  await file.fill('services:\n  web: { environment: { PASSWORD: hunter2 } }\n');
  await page.getByRole('link', { name: 'sessions and preferences' }).click();
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByRole('textbox', { name: 'Operator' }).fill('anna');
  await page.getByLabel('Passphrase').fill(passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('link', { name: 'Projects' }).click();
  await page.getByRole('link', { name: 'New project' }).click();
  await page.getByRole('link', { name: 'Compose file' }).click();
  expect(await editorText(file)).toBe('');
});

test('accepts a one-time login link in a tab that is already open', async () => {
  const { page, go } = await pageOf(browser, { world, base }, null);
  await go('');
  await page.getByLabel('Passphrase').waitFor();
  const { hash } = new URL(await world.link());
  await page.evaluate(`location.hash = ${JSON.stringify(hash)}`);
  await page
    .getByRole('main')
    .getByRole('heading', { name: /needs attention/i })
    .waitFor();
  expect(page.url()).toBe(`${base}/ui/`);
});

test('asks for the passphrase on the wall display when its session ends', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  await go('kiosk');
  world.endLogins();
  await page.getByText('Session ended').waitFor();
});

test('keeps a wall display link working after a browser restart, until the display is removed', async () => {
  const { bus } = world.host(0).daemon;
  const caller = { via: 'socket', session: world.session({}) } as const;
  const ask = (command: string): Promise<unknown> =>
    bus.run({ group: 'display', command, params: { name: 'hall' } }, caller);
  const { url } = (await ask('add')) as DisplayAnswer;
  const { page } = await pageOf(browser, { world, base }, null);
  await page.goto(`${base}/ui/kiosk${new URL(url).hash}`);
  const mail = page.locator('.everything').getByText('mail', { exact: true });
  await mail.waitFor();
  expect(page.url()).toBe(`${base}/ui/kiosk`);
  await page.goto('about:blank');
  await page.goto(`${base}/ui/kiosk`);
  await mail.waitFor();
  await ask('rm');
  await page.getByText('Session ended').waitFor();
});

test('sends a Content Security Policy that blocks injected scripts and frames', async () => {
  const { page, go } = await pageOf(browser, { world, base });
  const answer = page.waitForResponse((response) => response.url().endsWith('/ui/'));
  await go('');
  const headers = await (await answer).allHeaders();
  expect(headers['content-security-policy']).toMatch(/^default-src 'none'; script-src 'self';/);
  expect(headers).toMatchObject({ 'x-content-type-options': 'nosniff' });
  expect(headers['set-cookie']).toBeUndefined();
  // The policy must block an inline event handler, an inline script, a data URL image and a frame.
  const refused = (await page.evaluate(`new Promise((resolve) => {
    const found = [];
    addEventListener('securitypolicyviolation', ({ effectiveDirective }) => {
      if (found.push(effectiveDirective) === 4) resolve(found);
    });
    document.body.insertAdjacentHTML('beforeend', '<img src="data:image/gif;base64,R0" onerror="alert(1)">');
    document.body.append(Object.assign(document.createElement('script'), { text: 'alert(2)' }));
    document.body.append(Object.assign(document.createElement('iframe'), { src: '/ui/' }));
  })`)) as readonly string[];
  expect(refused.toSorted()).toEqual([
    'frame-src',
    'img-src',
    'script-src-attr',
    'script-src-elem',
  ]);
});
